# From the top of the checkout: docker build -f packaging/Dockerfile -t incident-commander:0.8.0 .
# scripts/image does the same with Docker or Podman, and can install a release wheel in place of the checkout.
ARG BASE=python:3.15-slim-trixie

FROM $BASE AS build
# More extras, such as "bench". "ai" and "kubernetes" are always installed, because the Setup page can need them.
ARG EXTRAS=""
ENV PIP_NO_CACHE_DIR=1 IC_CACHE_DIR=/opt/incident-commander/cache
WORKDIR /src
COPY requirements.txt ./
COPY packaging/requirements requirements/
RUN python -m venv /opt/incident-commander \
    && /opt/incident-commander/bin/pip install --no-deps --require-hashes -r requirements.txt \
    && for extra in ai kubernetes $EXTRAS; do \
        /opt/incident-commander/bin/pip install --no-deps --require-hashes -r "requirements/$extra.txt" || exit 1; \
    done
COPY . ./
# A release's wheel, which already contains the pages and the manual. Without one, the checkout is built.
ARG WHEEL=""
RUN if [ -n "$WHEEL" ]; then \
        /opt/incident-commander/bin/pip install --no-deps --no-index "$WHEEL"; \
    else \
        python -m venv builder \
        && builder/bin/pip install --no-deps --require-hashes -r requirements/build.txt \
        && builder/bin/hatchling build --target wheel \
        && /opt/incident-commander/bin/pip install --no-deps --no-index dist/*.whl \
        && /opt/incident-commander/bin/incident-commander build-pages \
        && rm -r "$IC_CACHE_DIR/tools"; \
    fi

FROM $BASE
# git reads the local clones of IC_REPOSITORIES. They are mounted, so they belong to another user.
# ssh reaches the hosts of IC_HOSTS_FILE, and runs only as a user that /etc/passwd lists.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install --yes --no-install-recommends git openssh-client \
    && rm -r /var/lib/apt/lists/* \
    && useradd --uid 10001 --no-create-home --home-dir /tmp --shell /usr/sbin/nologin incident-commander \
    && git config --system safe.directory '*'
COPY --from=build /opt/incident-commander /opt/incident-commander
RUN install -d -o 10001 -g 10001 -m 700 /data
ENV PATH=/opt/incident-commander/bin:$PATH \
    HOME=/tmp \
    USER=incident-commander \
    PYTHONUNBUFFERED=1 \
    IC_CACHE_DIR=/opt/incident-commander/cache \
    IC_DATA_DIR=/data \
    IC_HOST=0.0.0.0 \
    IC_PORT=8000
USER 10001:10001
WORKDIR /data
# Only /data and /tmp are written to: run it with --read-only --tmpfs /tmp.
VOLUME /data
EXPOSE 8000
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s \
    CMD ["python", "-c", "import http.client, os, sys; c = http.client.HTTPConnection('127.0.0.1', int(os.environ['IC_PORT'])); c.request('GET', '/health/ready'); sys.exit(c.getresponse().status != 200)"]
ENTRYPOINT ["incident-commander"]
CMD ["up"]
