# A Sidekiq job. As a program, this file enqueues it. `applications.py` describes the environment and the events.
require "json"
require "sidekiq"

eval(ENV.fetch("CONNECT"))
PAUSE = Float(ENV.fetch("PAUSE"))

def signalled?(name)
  File.exist?("#{ENV.fetch("SIGNALS")}/#{name}")
end

def report(kind, value)
  event = [Process.clock_gettime(Process::CLOCK_MONOTONIC), kind, value]
  File.write("#{ENV.fetch("EVENTS")}/sidekiq", "#{JSON.generate(event)}\n", mode: "a")
end

class Job
  include Sidekiq::Worker

  def perform(number)
    report("received", number)
  end
end

unless Sidekiq.server?
  0.step do |number|
    sleep if signalled?("stop")
    Job.perform_async(number)
    report("accepted", number)
    sleep(PAUSE) unless signalled?("burst")
  rescue => error
    report("error", "#{error.class}: #{error.message}")
    sleep(PAUSE)
  end
end
