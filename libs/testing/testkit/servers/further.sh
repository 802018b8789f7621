#!/usr/bin/env bash
# Installs the servers of `make test-long` and `test-all`: Java, OpenSearch, rclone and MongoDB's tools from conda-forge,
# Keycloak and Kafka by Maven, and Alertmanager from Debian's package, which is only unpacked, so that no service starts.
# Also real programs for pieces: scikit-learn, matplotlib, Node.js, ImageMagick, SQLite, pytest and ruff. And by pip,
# the Python library of Standard Webhooks, and moto, which stands in for AWS.
# Everything is cached by version, next to the servers of install.sh. Arguments choose among keycloak, kafka, moto,
# opensearch, backup-tools, programs, webhooks and alertmanager; the default is all.
# Exits with 3 if something is missing that the script does not install, and lists it.
set -euo pipefail
[[ ${1:-} != -h && ${1:-} != --help ]] || { sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"; exit 0; }

cache=${MAREA_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/marea}
java=25
keycloak=26.7.3
kafka=4.4.0
moto=5.2
opensearch=3.5.0
rclone=1.73.3
mongo_tools=100.13.0
standardwebhooks=1.4.2
dependency_plugin=org.apache.maven.plugins:maven-dependency-plugin:3.8.1
java_home=$cache/java-$java/lib/jvm
missing=()

say() { printf '[further] %s\n' "$*" >&2; }
has() { command -v "$1" >/dev/null 2>&1; }

# install_conda FOLDER ARGUMENT...: installs packages from conda-forge into a folder of their own.
install_conda() {
  local folder=$1
  shift
  [[ $(cat "$folder/whole" 2>/dev/null) != "$*" ]] || return 0
  has micromamba || { missing+=("micromamba, which installs $1 from conda-forge"); return 0; }
  say "installing $1"
  rm -rf "$folder"
  micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$folder" "$@" >&2
  echo "$*" >"$folder/whole"
}

# write_starter NAME HOME: writes the commands on standard input as a script into the cache's bin. They find Java in
# `$JAVA_HOME` and the server in `$home`.
write_starter() {
  { printf '#!/usr/bin/env bash\nset -euo pipefail\nexport JAVA_HOME=%q\nhome=%q\n' "$java_home" "$2"; cat; } \
    >"$cache/bin/$1.new"
  chmod +x "$cache/bin/$1.new"
  mv "$cache/bin/$1.new" "$cache/bin/$1"
}

# install_python FOLDER STARTER PACKAGE...: installs packages into a virtual environment, whose Python STARTER runs.
install_python() {
  local folder=$1 starter=$2
  shift 2
  if [[ ! -e $folder/whole ]]; then
    say "installing $1"
    rm -rf "$folder"
    python3 -m venv "$folder"
    "$folder/bin/python" -m pip install --quiet "$@" >&2
    touch "$folder/whole"
  fi
  write_starter "$starter" "$folder" <<'SCRIPT'
exec "$home/bin/python" "$@"
SCRIPT
}

install_keycloak() {
  local folder=$cache/keycloak-$keycloak
  install_conda "$cache/java-$java" "openjdk=$java"
  [[ -d $java_home ]] || return 0
  if [[ ! -e $folder/whole ]]; then
    has mvn || { missing+=("Maven, which downloads Keycloak"); return 0; }
    say "installing Keycloak $keycloak"
    rm -rf "$folder"
    mkdir -p "$folder/download"
    # Maven's own settings choose the repository.
    (cd "$folder/download" && mvn --batch-mode --quiet -Dmaven.repo.local=repository "$dependency_plugin:copy" \
      "-Dartifact=org.keycloak:keycloak-quarkus-dist:$keycloak:tar.gz" -DoutputDirectory="$PWD" >&2)
    tar -xzf "$folder"/download/*.tar.gz -C "$folder" --strip-components=1
    rm -rf "$folder/download"
    # With `start --optimized` and a database in memory, tests share this folder. The provider `sssd` would connect to the
    # machine's D-Bus.
    JAVA_HOME=$java_home "$folder/bin/kc.sh" build --db=dev-mem --spi-storage--sssd--enabled=false >&2
    touch "$folder/whole"
  fi
  write_starter keycloak "$folder" <<'SCRIPT'
exec "$home/bin/kc.sh" "$@"
SCRIPT
}

install_kafka() {
  local folder=$cache/kafka-$kafka
  install_conda "$cache/java-$java" "openjdk=$java"
  [[ -d $java_home ]] || return 0
  if [[ ! -e $folder/whole ]]; then
    has mvn || { missing+=("Maven, which downloads Kafka"); return 0; }
    say "installing Kafka $kafka"
    rm -rf "$folder"
    mkdir -p "$folder/download"
    cat >"$folder/download/pom.xml" <<POM
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>marea</groupId><artifactId>test-kafka</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>$kafka</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId><version>$kafka</version></dependency>
  </dependencies>
</project>
POM
    (cd "$folder/download" && mvn --batch-mode --quiet -Dmaven.repo.local=repository \
      "$dependency_plugin:copy-dependencies" -DoutputDirectory="$folder/libs" >&2)
    rm -rf "$folder/download"
    touch "$folder/whole"
  fi
  # Usage: kafka-class CLASS ARGUMENT...
  write_starter kafka-class "$folder" <<'SCRIPT'
exec "$JAVA_HOME/bin/java" -Xmx512m -XX:+UseSerialGC -cp "$home/libs/*" "$@"
SCRIPT
}

install_moto() {
  install_python "$cache/moto-$moto" moto-python "moto[s3,iam,sts]==$moto.*" flask flask-cors
}

install_opensearch() {
  local folder=$cache/opensearch-$opensearch
  install_conda "$cache/java-$java" "openjdk=$java"
  # Its only dependency is Java.
  install_conda "$folder" "opensearch=$opensearch" --no-deps
  [[ -d $java_home && -e $folder/whole ]] || return 0
  # Usage: opensearch-in FOLDER OPTION... OpenSearch writes into its own folder, so each server gets a copy. It does
  # not run as root, and other users may be unable to read root's cache, so root copies Java, too.
  write_starter opensearch-in "$folder/libexec/opensearch" <<'SCRIPT'
cd "$1"
shift
copy() { cp -al "$1" "$2" 2>/dev/null || { rm -rf "$2"; cp -a "$1" "$2"; }; }
mkdir config data logs plugins tmp
cp "$home"/config/* config/
for part in agent bin lib modules; do copy "$home/$part" "$part"; done
export OPENSEARCH_HOME=$PWD OPENSEARCH_PATH_CONF=$PWD/config OPENSEARCH_TMPDIR=$PWD/tmp OPENSEARCH_JAVA_HOME=$JAVA_HOME
[[ $(id -u) -eq 0 ]] || exec bin/opensearch "$@"
copy "${JAVA_HOME%/lib/jvm}" java
chown nobody .
chown -R nobody config data logs plugins tmp
OPENSEARCH_JAVA_HOME=$PWD/java/lib/jvm exec setpriv --reuid=nobody --regid="$(id -g nobody)" --clear-groups bin/opensearch "$@"
SCRIPT
}

install_backup_tools() {
  local folder=$cache/backup-tools-$rclone-$mongo_tools
  install_conda "$folder" "rclone=$rclone" "mongo-tools=$mongo_tools"
  [[ ! -e $folder/whole ]] || ln -sf "$folder"/bin/{rclone,mongodump,mongorestore} "$cache/bin/"
}

# Prefers the version of Debian trixie, whose source install.sh adds on older releases.
install_alertmanager() {
  local package=prometheus-alertmanager templates=/usr/share/prometheus/alertmanager version folder
  has apt-get || { missing+=("Alertmanager: put $package on PATH"); return 0; }
  version=$(apt-cache madison $package | awk '{print $3}' | sort -V | tail -n 1)
  [[ -n $version ]] || { missing+=("Alertmanager: apt does not know $package; run apt-get update"); return 0; }
  folder=$cache/alertmanager-$version
  if [[ ! -e $folder/whole ]]; then
    say "unpacking Alertmanager $version"
    rm -rf "$folder"
    mkdir -p "$folder"
    (cd "$folder" && apt-get -qq -o APT::Sandbox::User=root -o Acquire::Retries=3 download "$package=$version" >&2)
    dpkg -x "$folder"/*.deb "$folder"
    rm "$folder"/*.deb
    touch "$folder/whole"
  fi
  ln -sf "$folder/usr/bin/$package" "$cache/bin/$package"
  # Debian's build reads its default templates from this fixed place.
  [[ ! -e $templates/default.tmpl ]] || return 0
  [[ $(id -u) -eq 0 ]] || { missing+=("Alertmanager's templates: copy $folder$templates to $templates"); return 0; }
  install -D --mode 644 --target-directory $templates "$folder$templates"/*.tmpl
}

install_programs() {
  # conda-forge has no matplotlib for Python 3.15 yet.
  install_conda "$cache/programs" python=3.14 scikit-learn matplotlib-base nodejs=26 imagemagick sqlite pytest ruff
}

install_webhooks() {
  install_python "$cache/standardwebhooks-$standardwebhooks" webhooks-python "standardwebhooks==$standardwebhooks"
}

servers=("$@")
[[ $# -gt 0 ]] || servers=(keycloak kafka moto opensearch backup-tools programs webhooks alertmanager)
mkdir -p "$cache/bin"
if has flock; then
  exec 9>"$cache/.further-lock"
  flock -n 9 || { say "waiting for another run"; flock 9; }
fi
for server in "${servers[@]}"; do
  case $server in
    keycloak) install_keycloak ;;
    kafka) install_kafka ;;
    moto) install_moto ;;
    opensearch) install_opensearch ;;
    backup-tools) install_backup_tools ;;
    programs) install_programs ;;
    webhooks) install_webhooks ;;
    alertmanager) install_alertmanager ;;
    *) say "unknown server $server; --help lists all"; exit 2 ;;
  esac
done
if [[ ${#missing[@]} -gt 0 ]]; then
  say "missing:"
  printf '  %s\n' "${missing[@]}" >&2
  exit 3
fi
say "everything is installed, in $cache"
