#!/bin/sh
# Installs or upgrades shoal on this host. See docs/operate/install.md.
set -eu
umask 022

usage() {
  cat <<'TEXT'
Usage: install.sh [--deb FILE] [--token TOKEN | --token-file FILE] [OPTIONS OF `shoal join`]
       install.sh [--deb FILE] --init [--lan FIRST-LAST] [HOST OPTIONS OF `shoal init`]

Installs or upgrades shoal. With a token, it also joins the cluster and starts the agent,
and retries until the cluster answers.

  --deb FILE         install this package instead of the folder that holds this script
  --init             create a cluster, start the agent, and print the line for the other hosts
  --lan FIRST-LAST   with --init: free addresses of the LAN, for `shoal network connect-lan`
  --token TOKEN      a token from `shoal invite`
  --token-file FILE  read the token from a file (default: /etc/shoal/token, if it exists)
  --data DIR         data directory (default: /var/lib/shoal)

Environment: PREFIX (default: /opt/shoal) and BIN (default: /usr/local/bin).
TEXT
}

fail() {
  echo "install.sh: $1" >&2
  exit "${2:-1}"
}

here=$(cd "$(dirname "$0")" && pwd -P)
prefix=$(realpath -m "${PREFIX:-/opt/shoal}")
bin=$(realpath -m "${BIN:-/usr/local/bin}")
units=/etc/systemd/system
node=node_modules/node/bin/node
deb='' token='' token_file='' data='' init='' lan='' join_option=''

# Takes this script's options out of "$@", and leaves those of `shoal init` or `shoal join` there.
option=''
for word; do
  shift
  if [ -z "$option" ]; then
    case $word in
    -h | --help) usage && exit ;;
    --init) init=yes && continue ;;
    --*=*) option=${word%%=*} word=${word#*=} ;;
    --*) option=$word && continue ;;
    *) fail 'unexpected argument. Give a token with --token; see --help.' 2 ;;
    esac
  fi
  [ -n "$word" ] || break
  case $option in
  --deb) deb=$(realpath -e "$word") ;;
  --token) token=$word ;;
  --token-file) token_file=$word ;;
  --data) data=$(realpath -m "$word") ;;
  --lan) lan=$word ;;
  --bootstrap | --seed) join_option=$option && set -- "$@" "$option" "$word" ;;
  --address | --capacity | --chunks | --host-name | --mdns | --port | --storage-address | --zone) set -- "$@" "$option" "$word" ;;
  *) fail "unknown option $option; see --help" 2 ;;
  esac
  option=''
done
[ -z "$option" ] || fail "$option is unknown or lacks its value; see --help" 2

has_systemd() { [ -d /run/systemd/system ] && [ "$(id -u)" = 0 ]; }

# Whether an agent runs on this data directory, and its host was not removed.
is_member() {
  "$bin/shoal" host list --data "$1" >/dev/null 2>&1 &&
    ! "$bin/shoal" health --output json --data "$1" 2>/dev/null | grep -q HOST_REMOVED
}

# An upgrade keeps the data directory that the installed unit names.
in_use=''
if [ -f $units/shoal.service ]; then in_use=$(sed -n 's/^ExecStart=.* --data //p' $units/shoal.service); fi
data=${data:-${in_use:-/var/lib/shoal}}
if has_systemd && [ -z "$deb" ] && [ -n "$in_use" ] && [ -f "$in_use/config.json" ] && [ ! -f "$data/config.json" ]; then
  mistake="this host keeps its data in $in_use, and $data holds no host. Leave --data out"
  [ -n "$init$token$token_file" ] || fail "$mistake, or move the data there first." 2
  if is_member "$in_use"; then fail "$mistake. To give that host up, first stop its agent and its guests." 2; fi
fi
[ -z "$deb" ] || [ "$(realpath -m "$data")" = "$(realpath -m /var/lib/shoal)" ] ||
  fail 'the package keeps its data in /var/lib/shoal: mount or link the disk there' 2
case $bin$data in *[!A-Za-z0-9/._+-]*) if has_systemd; then fail 'BIN and --data may only contain letters, digits and /._+-' 2; fi ;; esac

[ -z "$token" ] || [ -z "$token_file" ] || fail 'give --token or --token-file, not both' 2
[ -z "$init" ] || [ -z "$token$token_file$join_option" ] || fail "--init creates a cluster, so it takes no ${join_option:-token}" 2
[ -z "$lan" ] || [ -n "$init" ] || fail '--lan needs --init' 2
ipv4='([0-9]{1,3}\.){3}[0-9]{1,3}'
[ -z "$lan" ] || printf %s "$lan" | grep -Eqzx "$ipv4-$ipv4" || fail 'write --lan as FIRST-LAST, such as 192.0.2.100-192.0.2.199' 2

# A token is ASCII, so this also reads UTF-16 and drops a byte order mark.
token_in() { head -c 16384 -- "$1" | LC_ALL=C tr -cd '[:graph:]'; }

# Those that shoal-join.service would use.
join_options() {
  [ ! -f /etc/shoal/join.env ] ||
    tr -d "\r\"'" </etc/shoal/join.env | sed -e :a -e '/^[^#].*\\$/{N;s/\\\n//;ba' -e '}' |
    sed -n 's/^ *SHOAL_JOIN_OPTIONS *=//p' | tail -n 1
}

# An upgrade joins nothing, and must not fail over a file that was left behind.
if [ -z "$init$token$token_file${SHOAL_NO_RESTART-}" ] && [ -f /etc/shoal/token ]; then
  if [ ! -f "$data/config.json" ]; then
    token_file=/etc/shoal/token
    options=$(join_options)
    if [ $# = 0 ]; then
      set -f && set -- $options && set +f
    elif [ -n "$options" ]; then
      echo 'install.sh: options are given, so those in /etc/shoal/join.env are not applied' >&2
    fi
  elif token_in /etc/shoal/token | grep -q '^shoal1\.'; then
    token_file=/etc/shoal/token
  fi
fi
if [ -n "$token_file" ]; then
  token=$(token_in "$token_file") && [ -n "$token" ] || fail "cannot read a token from $token_file" 2
fi
[ -n "$init$token" ] || [ $# = 0 ] || fail "$1 needs --init, --token or --token-file" 2

apt_get() { DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300 "$@"; }
apt_install() {
  set -- install --no-install-recommends "$@"
  apt_get "$@" || { apt_get update && apt_get "$@"; }
}

# Builds this checkout into $work/new, downloading its dependencies unless they are installed already.
build_checkout() {
  command -v npm >/dev/null || fail 'npm is missing. Install Node 26 and npm, or use --deb.'
  source=$here
  if [ ! -x "$here/$node" ] || ! (cd "$here" && npm ls --omit=dev >/dev/null 2>&1); then
    source=$work/source
    mkdir "$source"
    (cd "$here" && cp -R package.json package-lock.json .npmrc install.sh LICENSE ./*.md agent cli docs proto "$source")
    # The manual's generator is a development dependency.
    (cd "$source" && npm ci --include=dev --loglevel=error)
  fi
  "$source/$node" --no-warnings "$source/cli/packaging/main.ts" stage "$work/new"
}

# The new installation is complete and has run once before it replaces the old one.
install_files() {
  if [ -e "$prefix/.git" ] || { [ -n "$(ls -A "$prefix" 2>/dev/null)" ] && [ ! -f "$prefix/cli/bin.js" ]; }; then
    fail "cannot replace $prefix: it is not a shoal installation. Set PREFIX to another folder." 2
  fi
  if mountpoint -q "$prefix"; then fail "cannot replace $prefix: it is a mount point. Set PREFIX to a folder in it." 2; fi
  mkdir -p "$prefix" || fail 'run this as root, or set PREFIX and BIN'
  work=$(mktemp -d "$prefix.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' HUP INT TERM
  if [ -d "$here/agent" ]; then build_checkout; else cp -R "$here" "$work/new"; fi
  "$work/new/dist/cli/packaging/shoal" --help >/dev/null
  # Otherwise a power cut could leave empty files in place of the old installation.
  find "$work/new" ! -type l -exec sync {} +
  mv "$prefix" "$work/old"
  mv "$work/new" "$prefix"
  sync "$prefix/.."
  rm -rf "$work"
  trap - EXIT HUP INT TERM
}

# systemd-sysctl reads all files, so the operator's own values win.
install_sysctls() {
  install -D -m 644 "$prefix/dist/cli/packaging/sysctl/10-shoal.conf" /etc/sysctl.d/10-shoal.conf
  sync /etc/sysctl.d/10-shoal.conf /etc/sysctl.d
  /lib/systemd/systemd-sysctl --prefix=/net/ipv4/neigh/default --prefix=/net/ipv6/neigh/default \
    --prefix=/fs/inotify/max_user_instances --prefix=/kernel/pty/max ||
    echo 'The limits of the neighbour tables, inotify and terminals are not raised.' >&2
}

install_units() {
  # An upgrade leaves a member's units as the operator has set them.
  enable=''
  for unit in shoal.service shoal-join.service; do
    [ -z "$init$token" ] && [ -f "$data/config.json" ] && [ -f $units/$unit ] || enable="$enable $unit"
  done
  for file in "$prefix"/dist/cli/packaging/systemd/*; do
    sed "s|/var/lib/shoal|$data|; s|/usr/bin/shoal|$bin/shoal|" "$file" >"$units/.shoal.new"
    sync "$units/.shoal.new"
    mv "$units/.shoal.new" "$units/${file##*/}"
  done
  systemctl daemon-reload
  [ -z "$enable" ] || systemctl --quiet enable $enable
  find $units -type d -exec sync {} +
  if [ -z "${SHOAL_NO_RESTART-}" ] && systemctl --quiet is-active shoal.service; then systemctl restart shoal.service; fi
}

agent_answers() { "$bin/shoal" host list --data "$data" >/dev/null 2>&1; }

start_without_systemd() {
  setsid "$bin/shoal" agent --data "$data" >>"$data/agent.log" 2>&1 </dev/null &
  until agent_answers; do
    kill -0 $! 2>/dev/null || fail "the agent ended: $(tail -n 1 "$data/agent.log")"
    sleep 2
  done
  echo "Without systemd, nothing restarts the agent (process $!). Its log is $data/agent.log."
}

start_agent() { if has_systemd; then systemctl start shoal.service; else agent_answers || start_without_systemd; fi; }

# Safe to repeat, for example with a corrected --lan.
create_cluster() {
  if has_systemd; then systemctl stop shoal-join.service; fi
  if [ -f "$data/config.json" ]; then
    echo "This host is in a cluster already, and keeps its settings${1:+: $* is not applied}."
  else
    created=$("$bin/shoal" init --data "$data" "$@")
    # Without the next steps, which follow here.
    printf '%s\n' "$created" | grep -v -e 'systemctl start' ${lan:+-e connect-lan}
  fi
  start_agent
  [ -z "$lan" ] || "$bin/shoal" network connect-lan "$lan" --data "$data" >/dev/null ||
    fail 'the cluster runs, but without the LAN. Repeat this command with another --lan, or with none.' $?
  token=$("$bin/shoal" invite --uses 50 --expires 1d --data "$data")
  echo 'Run this on each other host within a day. Keep it secret: whoever has it can control the cloud.'
  echo "./install.sh ${deb:+--deb '${deb##*/}' }--token $token"
}

if [ -n "$deb" ]; then
  [ "$(dpkg-deb --field "$deb" Package 2>/dev/null)" = shoal ] || fail "$deb is not a Debian package of shoal" 2
  export SHOAL_INSTALLER=1
  apt_install --reinstall "$deb" || fail "cannot install $deb"
  bin=/usr/bin
else
  [ -f "$here/cli/bin.js" ] || fail "$here does not contain shoal. Run this script in a checkout, or use --deb." 2
  # Node installs the other packages, but does not start without this one.
  if ldd "$here/$node" 2>/dev/null | grep -q 'libatomic.*not found'; then
    apt_install libatomic1 || fail 'cannot install libatomic1, which Node needs. Install it as root.'
  fi
  if [ "$here" != "$prefix" ] || [ -d "$here/agent" ]; then install_files; fi
  mkdir -p "$bin"
  ln -sf "$prefix/dist/cli/packaging/shoal" "$bin/shoal"
  sync "$bin"
  "$prefix/$node" "$prefix/dist/cli/packaging/install-packages.js"
  if has_systemd; then install_sysctls; fi
  if has_systemd; then install_units; fi
fi
echo 'shoal is installed.'
# `shoal upgrade` restarts the agent itself.
[ -z "${SHOAL_NO_RESTART-}" ] || exit 0

if [ -n "$init" ]; then
  create_cluster "$@"
elif [ -n "$token" ]; then
  if has_systemd; then systemctl stop shoal-join.service; fi
  # Through a pipe, so that a token from a file does not appear in the process list.
  printf %s "$token" | "$bin/shoal" join --wait --token-file - --data "$data" "$@" >/dev/null
  start_agent
  echo 'This host is in the cluster and its agent is running.'
elif [ ! -f "$data/config.json" ]; then
  echo 'Next: `shoal init` on the first host, or `shoal join TOKEN` on any other.'
elif ! has_systemd; then
  echo 'Restart the agent to finish the upgrade.'
fi
