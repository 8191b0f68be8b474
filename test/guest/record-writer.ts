/** User data for a guest that appends numbered records to a file, syncs each, and only then prints its number. */
export const recordWriter = `#!/bin/sh
cat > /etc/writer <<'END'
#!/bin/sh
read boot < /proc/sys/kernel/random/boot_id
. /etc/record-tools
mkdir -p /records; open_logs /records/log
count=$(count_of /records/log)
echo "records $boot found $count." > /dev/console
while rest 0.4; do
  count=$((count + 1))
  [ $((count % 20)) != 0 ] || rm -f /records/file.*
  echo $count > /records/file.$count
  echo $count >> /records/log || exit
  echo "records $boot synced $count." > /dev/console
done
END
chmod +x /etc/writer; echo '::once:/etc/writer' >> /etc/inittab; sync
/etc/writer > /dev/null 2>&1 &
`;

/** The same on the root disk and on an ext4 volume, which may come after a config drive. Each record is synced on the root disk first. */
export const twoDiskWriter = `#!/bin/sh
cat > /etc/writer <<'END'
#!/bin/sh
read boot < /proc/sys/kernel/random/boot_id
. /etc/record-tools
mkdir -p /records /second
until mount -t ext4 /dev/vdb /second || mount -t ext4 /dev/vdc /second; do sleep 1; done
open_logs /records/log /second/log
add() { echo $count >> $1 || exit; }
count=$(count_of /records/log)
echo "records $boot found $count and $(count_of /second/log)." > /dev/console
[ $count = $(count_of /second/log) ] || add /second/log
while rest 0.1; do
  count=$((count + 1))
  add /records/log; add /second/log
  echo "records $boot synced $count." > /dev/console
done
END
chmod +x /etc/writer; echo '::once:/etc/writer' >> /etc/inittab; sync
/etc/writer > /dev/null 2>&1 &
`;
