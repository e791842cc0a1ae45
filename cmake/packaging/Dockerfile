# An image that takes the variables and mounts of Apache's, Confluent's and Bitnami's images. In the repository's root:
#
#   docker build -f cmake/packaging/Dockerfile -t quorate .
#   docker run -p 9092:9092 -p 9404:9404 quorate
FROM debian:12 AS build
COPY . /src
RUN /src/cmake/packaging/build_packages.sh /packages

FROM debian:12-slim
COPY --from=build /packages/quorate_*.deb /tmp/
COPY --from=build /src/cmake/packaging/image_layout.sh /tmp/
# Many health checks call nc. Public issuers of tokens are verified with ca-certificates.
RUN apt-get update && apt-get install -y --no-install-recommends /tmp/quorate_*.deb ca-certificates netcat-openbsd && rm -r /var/lib/apt/lists/*
RUN /tmp/image_layout.sh && rm /tmp/image_layout.sh /tmp/quorate_*.deb
ENV QUORATE_IMAGE_ROOT=/
USER quorate
VOLUME /var/lib/quorate
EXPOSE 9092 9404
CMD ["quorate", "server", "--env"]
