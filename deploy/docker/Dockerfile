# The image has no shell and no package manager: the server, redis-cli, their libraries, and the CA certificates for S3.
#
#     cargo xtask package
#     docker build -t tanist -f deploy/docker/Dockerfile target/dist

FROM debian:bookworm-slim AS files
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates redis-tools
ADD tanist-*.tar.gz /archive/
RUN set -eu; \
    mkdir -p /image/usr/bin /image/etc /image/data; \
    cp /archive/*/usr/bin/tanist /usr/bin/redis-cli /image/usr/bin/; \
    for name in tanist-server tanist-sentinel redis-server redis-sentinel redis-check-rdb redis-check-aof \
        valkey-server valkey-sentinel valkey-check-rdb valkey-check-aof; do ln -s tanist "/image/usr/bin/$name"; done; \
    ln -s redis-cli /image/usr/bin/valkey-cli; \
    ldd /image/usr/bin/tanist /image/usr/bin/redis-cli | grep -o '/[^ ]*[.]so[^ ]*' | sort -u | \
        while read -r library; do cp --parents -L "$library" /image; done; \
    cp --parents /etc/ssl/certs/ca-certificates.crt /image; \
    cp /archive/*/usr/share/doc/tanist/copyright /image/LICENSE; \
    echo 'tanist:x:999:999::/data:/nonexistent' >/image/etc/passwd; \
    echo 'tanist:x:999:' >/image/etc/group; \
    echo 'hosts: files dns' >/image/etc/nsswitch.conf; \
    chown 999:999 /image/data

FROM scratch
COPY --from=files /image /
ENV PATH=/usr/bin
USER 999:999
WORKDIR /data
VOLUME /data
EXPOSE 6379 26379
HEALTHCHECK --interval=5s --timeout=3s CMD ["tanist", "health"]
ENTRYPOINT ["tanist", "container"]
CMD ["tanist-server"]
