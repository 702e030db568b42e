# Builds the images without Nix: the same programs in the same layout, but with other digests.
#
#   docker build --target controller --tag localhost/kubernetes-vault/controller:0.11.0 .
#
# The other targets are `init` and `sample-app`. `make images` builds all three, and `make init-image` only `init`.

# A Debian with the Rust of rust-toolchain.toml.
ARG BASE=docker.io/library/rust:1.100.1-slim-bookworm

FROM ${BASE} AS c-compiler
RUN apt-get update && apt-get install --yes --no-install-recommends gcc libc6-dev && rm -rf /var/lib/apt/lists/*
# The flags of nix/programs.nix. With --target, they do not apply to build scripts.
ENV RUSTFLAGS="--cfg tokio_unstable -C target-feature=+crt-static -C link-arg=-Wl,-z,pack-relative-relocs"
# As in .cargo/config.toml, which is not part of the context.
ENV AWS_LC_SYS_NO_JITTER_ENTROPY=1

# The init image comes first, because Docker without BuildKit runs all stages before its target.
FROM c-compiler AS build-init
WORKDIR /source
COPY . .
RUN cargo build --locked --target host-tuple --profile init --package kubernetes-vault-init \
    && bash release/layer init target/*/init /layer

FROM scratch AS init
COPY --from=build-init /layer /
LABEL org.opencontainers.image.title=kubernetes-vault/init org.opencontainers.image.licenses=Apache-2.0
USER 65532:65532
# nix/image.nix gives the reason.
ENV OPENSSL_armcap=~0x20000 OPENSSL_ia32cap=~0x4000000000000000
ENTRYPOINT ["/kubernetes-vault-init"]

FROM c-compiler AS compilers
RUN apt-get update && apt-get install --yes --no-install-recommends g++ libclang-dev && rm -rf /var/lib/apt/lists/*

FROM compilers AS source
WORKDIR /source
COPY . .
RUN cargo fetch --locked && cp "${CARGO_HOME:-$HOME/.cargo}"/registry/cache/*/librocksdb-sys-*.crate /rocksdb.crate

FROM source AS build-sample-app
RUN cargo build --locked --target host-tuple --profile init --package sample-app \
    && bash release/layer sample-app target/*/init /sample-layer

FROM scratch AS sample-app
COPY --from=build-sample-app /sample-layer /
LABEL org.opencontainers.image.title=kubernetes-vault/sample-app org.opencontainers.image.licenses=Apache-2.0
USER 65532:65532
ENV OPENSSL_armcap=~0x20000 OPENSSL_ia32cap=~0x4000000000000000
ENTRYPOINT ["/sample-app"]

# A change of our source does not repeat this stage. Its flags are only tested for x86-64; elsewhere the crate builds
# RocksDB. The static C++ runtime is copied, because a linker that finds the shared one beside it takes that.
FROM compilers AS rocksdb
COPY --from=source /rocksdb.crate /source/scripts/rocksdb-unity /
RUN mkdir /crate /libraries \
    && cp "$(g++ -print-file-name=libstdc++.a)" /libraries \
    && tar -xzf /rocksdb.crate --strip-components=1 -C /crate \
    && if [ "$(uname -m)" = x86_64 ]; then bash /rocksdb-unity /crate /libraries; fi

FROM source AS build-controller
COPY --from=rocksdb /libraries /libraries
# rustc names libstdc++ after the libraries that it needs. GNU ld, which it uses on arm64, does not search backwards.
ENV CXX_GROUP=-Wl,-Bstatic,--start-group,-lstdc++,-lm,-lc,-lgcc_eh,-lgcc,--end-group
RUN if [ -e /libraries/librocksdb.a ]; then export ROCKSDB_LIB_DIR=/libraries ROCKSDB_STATIC=1; fi \
    && RUSTFLAGS="$RUSTFLAGS -L native=/libraries -C link-arg=$CXX_GROUP" \
    cargo build --locked --target host-tuple --profile image --package kubernetes-vault-controller \
    && install -D target/*/image/kubernetes-vault-controller /programs/kubernetes-vault \
    && bash release/layer controller /programs /layer

# The last stage, so that `docker build .` gives the controller.
FROM scratch AS controller
COPY --from=build-controller /layer /
LABEL org.opencontainers.image.title=kubernetes-vault/controller org.opencontainers.image.licenses=Apache-2.0
USER 65532:65532
ENV OPENSSL_armcap=~0x20000 OPENSSL_ia32cap=~0x4000000000000000
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["kubernetes-vault"]
