"""A Celery task. As a program, this file enqueues it."""

import signal

from events import call_repeatedly, connect, report

app = connect("app")


@app.task(name="job")
def job(number):
    report("celery", "received", number)


if __name__ == "__main__":
    call_repeatedly("celery", job.delay)
    signal.pause()
