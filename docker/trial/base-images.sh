# shellcheck shell=bash disable=SC2154 # docker/try-build sets the variables
# Stand-ins for the images that docker/Dockerfile starts from. They are made in the current folder.
# shellcheck source=libs/testing/testkit/servers/debian.sh
source "$root/libs/testing/testkit/servers/debian.sh"

read_default() { sed -n "s/^ARG $1=//p" "$root/docker/Dockerfile"; }

# add_script NAME: adds standard input to the image of Rust, as a program that comes first on PATH.
add_script() {
  { echo '#!/bin/sh'; cat; } >"rust/usr/local/bin/$1"
  chmod +x "rust/usr/local/bin/$1"
}

# Adds the packages of the official image that the build uses, and `time`.
add_debian() {
  local package
  prepare_apt "$(read_default DEBIAN)"
  download_packages packages bash dash coreutils findutils grep sed mawk libc-bin gcc libc6-dev ca-certificates time
  create_root rust
  for package in packages/*.deb; do unpack_package "$package" rust; done
  # Does the work of the packages' installation scripts.
  ln -s gcc rust/usr/bin/cc
  ln -s mawk rust/usr/bin/awk
  cat rust/usr/share/ca-certificates/mozilla/*.crt >rust/etc/ssl/certs/ca-certificates.crt
  install -d -m 1777 rust/tmp
}

# Adds this machine's Rust, and the sources of all dependencies, because the engine has no network.
add_rust() {
  local sysroot
  [[ $(rustc --version) == "rustc $(read_default RUST)."* ]] || fail "expected Rust $(read_default RUST), as in docker/Dockerfile"
  sysroot=$(rustc --print sysroot)
  mkdir -p rust/opt/{rust,cargo}
  cp -a "$sysroot"/{bin,lib} rust/opt/rust/
  cargo vendor --locked --quiet --respect-source-config --manifest-path "$root/Cargo.toml" rust/opt/crates
  printf '%s\n' 'source.crates-io.replace-with = "copy"' 'source.copy.directory = "/opt/crates"' >rust/opt/cargo/config.toml
  add_script rustc <<'END'
[ -n "$CARGO_CRATE_NAME" ] || exec /opt/rust/bin/rustc "$@"
exec /usr/bin/time --format "peak-kib %M ${CARGO_BIN_NAME:+link-}$CARGO_PKG_NAME" /opt/rust/bin/rustc "$@"
END
}

# Runs outside of the engine's namespaces, because it downloads.
collect_base_images() {
  install -D "$cache/bin/uv" uv/uv || fail 'uv is missing; run libs/testing/testkit/servers/install.sh'
  add_debian
  add_rust
  add_script nproc <<<"echo $CORES"
  add_script free <<<"echo Mem: $AVAILABLE_MIB"
}

import_base_images() {
  tar -C uv -c . | docker import - "ghcr.io/astral-sh/uv:$(read_default UV)"
  tar -C rust -c . | docker import --change 'ENV CARGO_HOME=/opt/cargo PATH=/usr/local/bin:/opt/rust/bin:/usr/bin' - \
    "rust:$(read_default RUST)-$(read_default DEBIAN)"
}
