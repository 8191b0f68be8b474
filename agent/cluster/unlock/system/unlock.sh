#!/bin/bash
# Answers the boot's passphrase prompts with the secret that the other hosts unseal. The prompts stay open for an operator.
# shoal's agent installs this file, and overwrites any change.
#
#   unseal    decrypts standard input
#   systemd   runs while systemd asks for a password
#   hook      adds this script and its programs to an initramfs
#   early     runs in the initramfs, where it also brings up the network and Tang
#   network   brings up the network that a folder describes, as `early` does
#   leave     undoes `early`, before the system starts
shopt -s nullglob
folder=/boot/shoal
state=/run/shoal-unlock
ip=/shoal/ip
# By its name in the running system, each card's name here. And the commands that have succeeded, and what has been said.
declare -A cards finished said

say() { echo "shoal: $*"; }
say_once() { [ "${said[$*]}" ] || say "$@"; said[$*]=true; }

unseal() {
  local home sealed status
  read -r sealed
  # clevis gives curl no timeout, and would wait for minutes for a host that is off.
  home=$(mktemp -d) || return
  echo 'max-time = 4' >"$home/.curlrc"
  printf %s "$sealed" | CURL_HOME=$home clevis decrypt 2>/dev/null
  status=$?
  rm -r "$home"
  return $status
}

opens() { [ -s $state/secret ] && cryptsetup open --test-passphrase --key-file $state/secret "$1" 2>/dev/null; }

name_silent_peers() (
  for url in $(grep -o 'http://[0-9.:]*' $folder/binding.json); do
    { error=$(curl -q -sSf --max-time 4 -o /dev/null "$url/adv" 2>&1) || say "$url: $error"; } &
  done
  wait
)

# Leaves the device's secret in $state, for the later volumes too. A wrong answer would use up one of the operator's tries.
find_secret() {
  local uuid
  uuid=$(cryptsetup luksUUID "$1" 2>/dev/null) && grep -qsF "\"$uuid\"" $folder/binding.json || return
  if ! opens "$1"; then
    if ((SECONDS >= next_notice)); then
      say "$1 is locked. Waiting for the other hosts, or for its passphrase. Asking" $(grep -o 'http://[0-9.:]*' $folder/binding.json)
      # The first tries fail while the links come up.
      ((next_notice == 0)) || name_silent_peers
      next_notice=$((SECONDS + (next_notice ? 60 : 15)))
    fi
    jose fmt -j $folder/binding.json -g sealed -u- | unseal | tr -d '\n' >$state/secret
    opens "$1" || return
  fi
  say "the other hosts have unlocked $1"
}

systemd() {
  local device question questions
  umask 077
  mkdir -p $state
  # A secret from the initramfs stays for the volumes that the network waits for, until the agent starts.
  [ -s $state/secret ] || trap 'rm -f $state/secret' EXIT
  while questions=(/run/systemd/ask-password/ask.*) && ((${#questions[@]})); do
    for question in "${questions[@]}"; do
      device=$(sed -n 's/^Id=cryptsetup://p' "$question" 2>/dev/null)
      find_secret "$(printf %b "$device")" &&
        /lib/systemd/systemd-reply-password 1 "$(sed -n 's/^Socket=//p' "$question")" <$state/secret
    done
    sleep 2
  done
}

boot_mount() { findmnt -no "$1" -T /boot | tail -n 1; }

# The keys stay out of the initramfs: a removal could not reach the copies, and each change would need a rebuild.
hook() {
  local module path paths root target type
  shopt -u nullglob
  . /usr/share/initramfs-tools/hook-functions
  # A missing program must not fail the installation of a kernel. The agent reports an initramfs that lacks the last file.
  paths=$(type -P bash clevis clevis-decrypt{,-sss,-tang} curl jose socat /usr/libexec/tangd) || return 0
  for path in $paths; do copy_exec "$path"; done
  # The ip of busybox makes no bonds.
  mkdir -p "$DESTDIR/shoal"
  for path in ip setsid; do copy_exec "$(type -P $path)" /shoal/$path; done
  type=$(boot_mount FSTYPE) root=$(boot_mount FSROOT) target=$(boot_mount TARGET)
  echo "$(boot_mount UUID) $type ${root%/}${folder#"${target%/}"}" >"$DESTDIR/shoal/boot"
  manual_add_modules "$type" bonding 8021q bridge
  # With MODULES=dep, nothing else adds a card's driver, that of its bus, or those that it asks for at run time, as for its PHY.
  for path in /sys/class/net/*/device; do
    [ ! -e "$path" ] || [ -e "${path%/*}/phy80211" ] || sys_walk_mod_add "$(readlink -f "$path")"
  done
  [ ! -e /proc/modules ] || for module in $(cut -d ' ' -f 1 /proc/modules); do
    case $(modinfo -k "$version" -n "$module" 2>/dev/null) in
      */drivers/net/wireless/*) ;;
      */drivers/net/*) manual_add_modules "$module" ;;
    esac
  done
  cp "$0" "$DESTDIR/shoal/unlock.sh"
  touch "$DESTDIR/shoal/$(sha256sum <"$0" | cut -d ' ' -f 1)"
}

copy_folder() {
  local options=ro path type uuid
  read -r uuid type path </shoal/boot
  mkdir -p /shoal/mount /boot
  modprobe -q "$type"
  # The path begins at the top, which need not be the default subvolume.
  [ "$type" != btrfs ] || options+=,subvolid=5
  mount -t "$type" -o $options "/dev/disk/by-uuid/$uuid" /shoal/mount || return
  cp -a "/shoal/mount/$path" $folder
  umount /shoal/mount
  [ -d $folder ]
}

# Names may differ from the running system's. A card whose address is not found may have been replaced, and keeps its name.
find_cards() {
  local -A macs
  local line mac name names other
  while read -r line; do
    name=${line#*: } name=${name%%[:@]*}
    [[ $line =~ permaddr\ ([0-9a-f:]+) || $line =~ link/ether\ ([0-9a-f:]+) ]] &&
      ! grep -qF " name $name type " "$folder/network-up" && macs[$name]=${BASH_REMATCH[1]} && names+=" $name"
  done < <($ip -o link)
  while read -r _ _ name mac; do
    # A bond may have changed the address since.
    [[ ${cards[$name]} && ${macs[${cards[$name]}]} ]] && continue
    unset "cards[$name]"
    for other in $name $names; do
      [[ ${macs[$other]} == "$mac" && " ${cards[*]} " != *" $other "* ]] && cards[$name]=$other && continue 2
    done
    say_once "no network card has the address $mac of $name. There are:" $(for other in $names; do echo "$other ${macs[$other]}"; done)
  done < <(grep '^# card ' "$folder/network-up")
}

# Prints a file of commands with the cards' present names. It leaves out those of a missing card whose name another has.
translate() {
  local at name words
  while read -ra words; do
    [[ ${words[0]} == [a-z]* ]] || continue
    for ((at = 2; at < ${#words[@]}; at++)); do
      name=${words[at]}
      [[ ${words[at - 1]} =~ ^(dev|link|primary)$ ]] || continue
      [[ ${cards[$name]} || " ${cards[*]} " != *" $name "* ]] || continue 2
      words[at]=${cards[$name]:-$name}
    done
    echo "${words[*]}"
  done <"$1"
}

# Can be repeated, because a card may appear late. Fails if a command does.
network_up() {
  local commands error line status=0
  find_cards
  commands=$(translate "$folder/network-up")
  if [ "$commands" != "$last_commands" ]; then
    [ ! "$last_commands" ] || $ip -force -batch "$folder/network-undo" 2>/dev/null
    translate "$folder/network-down" >"$folder/network-undo"
    last_commands=$commands finished=()
  fi
  while read -r line; do
    [[ $line && ! ${finished[$line]} ]] || continue
    if error=$($ip $line 2>&1) || [[ $error == *'File exists'* ]]; then
      finished[$line]=true
    else
      say_once "ip $line: $error"
      status=1
    fi
  done <<<"$commands"
  return $status
}

network() {
  folder=$1 ip=ip
  network_up
}

name_dead_links() {
  local name
  for name in $($ip -o link | sed -n 's/^[0-9]*: \([^:@]*\).*NO-CARRIER.*/\1/p'); do say_once "$name has no carrier"; done
}

# The device that cryptsetup-initramfs asks for now.
asked_device() {
  local pid
  for pid in $(pidof askpass); do tr '\0' '\n' <"/proc/$pid/environ" | sed -n 's/^CRYPTTAB_SOURCE=//p'; done
}

# Other hosts need this one's Tang while it is locked itself.
start_tang() {
  [ -f $folder/tang.env ] && . $folder/tang.env && cd $folder/tang || return
  socat -T 5 "TCP4-LISTEN:$LISTEN,fork,max-children=32,reuseaddr,ip-freebind" \
    'EXEC:/usr/libexec/tangd .,setgid=65534,setuid=65534' 2>/dev/null &
}

early() {
  local device error is_serving
  echo $$ >/shoal/pid
  umask 077
  mkdir -p $state /tmp
  while sleep 1; do
    device=$(asked_device)
    [ "$device" ] || continue
    [ -d $folder ] || error=$(copy_folder 2>&1) || { say_once "cannot read $folder: $error"; continue; }
    [ "$is_serving" ] || start_tang
    is_serving=true
    network_up
    ((next_notice == 0 || SECONDS < next_notice)) || name_dead_links
    find_secret "$device" && [ "$(asked_device)" = "$device" ] && [ -p /lib/cryptsetup/passfifo ] &&
      cat $state/secret >/lib/cryptsetup/passfifo
  done
}

leave() {
  kill -KILL -- "-$(cat /shoal/pid)"
  umount /shoal/mount
  $ip -force -batch $folder/network-undo
  return 0
} 2>/dev/null

case $1 in unseal | systemd | hook | early | network | leave) "$@" ;; *) exit 2 ;; esac
