#!/bin/bash
# Prints what the nested machine and its guests are doing.
exec 2>&1
echo '== Processes'
ps -N --ppid 2 -o pid,stat,time,wchan:20,args --cols 160

trace=/sys/kernel/tracing/instances/diagnose
mkdir -p $trace; echo 1 >$trace/events/kvm/kvm_exit/enable
sleep 0.05
guests=$(pgrep qemu-system)
echo 0 >$trace/events/kvm/kvm_exit/enable
echo '== The most frequent VM exits, with the address in the guest'
grep -o 'vcpu [0-9]* reason .* rip [^ ]*' $trace/trace | sort | uniq -c | sort -rn | head
rmdir $trace

for pid in $guests; do
  echo "== Kernel stacks of QEMU $pid"
  for task in /proc/$pid/task/*; do echo "$(<$task/comm):" $(head -5 $task/stack | cut -d' ' -f2); done
  for file in /proc/$pid/fd/*; do
    [[ $(readlink $file) = */console.log ]] && echo '== The end of its console' && tail -20 $file && echo
  done
done
exit 0
