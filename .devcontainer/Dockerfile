# The feature docker-in-docker has failed on Debian trixie.
FROM ubuntu:24.04
ENV LANG=C.UTF-8
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ca-certificates git make python3-venv \
 && rm -rf /var/lib/apt/lists/*
