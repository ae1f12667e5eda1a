# The clients whose drivers come from Debian.
FROM pghalab-base:trixie
RUN apt-get update -q && apt-get install -y -q --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
      golang-go golang-github-jackc-pgx-v4-dev node-pg nodejs php-cli php-pgsql ruby ruby-pg
COPY with_* /clients/
WORKDIR /clients
RUN GO111MODULE=off GOPATH=/usr/share/gocode CGO_ENABLED=0 go build -o /usr/local/bin/orders with_pgx.go
