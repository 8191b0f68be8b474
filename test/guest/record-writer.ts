/** User data for a guest that appends numbered records to a file, syncs each, and only then prints its number. */
export const recordWriter = `#!/bin/sh
cat > /etc/writer <<'END'
#!/bin/sh
read boot < /proc/sys/kernel/random/boot_id
mkdir -p /records; touch /records/log
count=$(awk '$1 != NR { exit } { good = NR } END { print good + 0 }' /records/log)
echo "records $boot found $count." > /dev/console
while usleep 250000; do
  count=$((count + 1))
  echo $count > /records/$((count % 20)).$count; rm -f /records/$(((count + 1) % 20)).*
  echo $count | dd of=/records/log oflag=append conv=notrunc,fsync 2> /dev/null || exit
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
mkdir -p /records /second
until mount -t ext4 /dev/vdb /second || mount -t ext4 /dev/vdc /second; do sleep 1; done
touch /records/log /second/log
last() { awk '$1 != NR { exit } { good = NR } END { print good + 0 }' $1; }
add() { echo $count | dd of=$1 oflag=append conv=notrunc,fsync 2> /dev/null || exit; }
count=$(last /records/log)
echo "records $boot found $count and $(last /second/log)." > /dev/console
[ $count = $(last /second/log) ] || add /second/log
while usleep 20000; do
  count=$((count + 1))
  add /records/log; add /second/log
  echo "records $boot synced $count." > /dev/console
done
END
chmod +x /etc/writer; echo '::once:/etc/writer' >> /etc/inittab; sync
/etc/writer > /dev/null 2>&1 &
`;
