# Built by pghalab/lab/image/build.py, which adds the labels with the versions in a step of its own.
# The label pghalab.image comes from the base image.
#
# Some storage drivers read the whole file system for each instruction. So put new ones before the packages.
FROM pghalab-base:trixie
ENV LANG=C.UTF-8
ENTRYPOINT ["tini", "--", "/usr/local/sbin/node-start"]

# Keeps documentation, except for the copyright files, and translations out of every later layer, and services from
# starting.
# An extra CA certificate, when there is one, comes with it.
COPY early/ /
COPY requirements-build.txt requirements.txt requirements-postgresql-*.txt /opt/patroni/
RUN install-node

# Last, because these files change most often.
COPY rootfs/ /
