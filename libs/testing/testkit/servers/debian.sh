# shellcheck shell=bash
# Downloads and unpacks Debian's packages without installing them, for images and virtual machines. Works in the current
# folder, and needs Debian.

# prepare_apt RELEASE [ARCHITECTURE [security]]: points `apt_get` at lists of its own, in which nothing is installed. It
# then downloads every dependency. With `security`, it takes the security updates, too.
prepare_apt() {
  local mirror architecture=${2:-$(dpkg --print-architecture)}
  # shellcheck disable=SC2016 # apt-get replaces the name
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
  [[ -n $mirror ]] || { echo 'apt knows no mirror of Debian; run apt-get update' >&2; return 1; }
  mkdir -p apt/lists/partial apt/empty
  touch apt/status
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" >apt/sources.list
  [[ -z ${3:-} ]] ||
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror%/}-security $1-security main" >>apt/sources.list
  apt_settings=$PWD/apt/apt.conf
  cat >"$apt_settings" <<END
Dir::State "$PWD/apt";
Dir::State::status "$PWD/apt/status";
Dir::Cache "$PWD/apt";
Dir::Cache::pkgcache "pkgcache.bin";
Dir::Etc::sourcelist "$PWD/apt/sources.list";
Dir::Etc::sourceparts "$PWD/apt/empty";
Dir::Etc::preferencesparts "$PWD/apt/empty";
Acquire::Languages "none";
Acquire::Retries "3";
APT::Architecture "$architecture";
#clear APT::Architectures;
APT::Install-Recommends "false";
APT::Sandbox::User "root";
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
END
  apt_get update --error-on=any
}

apt_get() { apt-get -c "$apt_settings" -qq "$@" </dev/null; }

# download_packages FOLDER PACKAGE…: downloads packages with their dependencies.
download_packages() {
  mkdir -p "$1/partial"
  apt_get -o "Dir::Cache::archives=$PWD/$1" install --yes --download-only "${@:2}"
}

# unpack_package FILE ROOT: unpacks a package without its documentation. Its installation scripts do not run.
unpack_package() {
  dpkg --fsys-tarfile "$1" | tar -x -C "$2" --keep-directory-symlink \
    --exclude='./usr/share/'{doc,info,lintian,locale,man} --exclude='./usr/lib/*/gconv'
}

# create_root FOLDER: creates the folders and users that packages expect.
create_root() {
  local name
  mkdir -p "$1"/{etc,usr/local/bin}
  for name in bin sbin lib lib64; do
    mkdir "$1/usr/$name"
    ln -s "usr/$name" "$1/$name"
  done
  printf '%s\n' root:x:0:0::/root:/bin/sh nobody:x:65534:65534::/:/bin/false >"$1/etc/passwd"
  printf '%s\n' root:x:0: nobody:x:65534: >"$1/etc/group"
}
