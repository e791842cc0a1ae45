# An image that accepts the same environment variables as the image apache/kafka. In the repository's root, run:
#
#   docker build -f cmake/packaging/Dockerfile -t quorate .
#   docker run -p 9092:9092 -p 9404:9404 quorate
FROM debian:12 AS build
COPY . /src
RUN /src/cmake/packaging/build_packages.sh /packages

FROM debian:12-slim
COPY --from=build /packages/quorate_*.deb /tmp/
RUN apt-get update && apt-get install -y --no-install-recommends /tmp/quorate_*.deb && rm -r /tmp/quorate_*.deb /var/lib/apt/lists/*
ENV KAFKA_LOG_DIRS=/var/lib/quorate KAFKA_QUORATE_HTTP_LISTENER=:9404
USER quorate
VOLUME /var/lib/quorate
EXPOSE 9092 9404
CMD ["quorate", "server", "--env"]
