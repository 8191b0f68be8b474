#!/bin/bash
# Works around a fault of the emulated CPU. After VMRUN has injected an interrupt, QEMU leaves it marked as pending
# (exception_index in helper_vmrun). If one of QEMU's timers expires before the next VM exit, the guest gets the interrupt
# again, in the middle of its handler and with interrupts disabled. Linux then spins on a lock that it holds.
#
# A VM exit clears the mark, so this forces one before the handler's first instruction. A trace snapshot wakes its readers
# through an IPI to the own CPU. KVM calls svm_vcpu_run with interrupts disabled, so that IPI arrives just after VMRUN.
set -e
mountpoint -q /sys/kernel/tracing || mount -t tracefs tracefs /sys/kernel/tracing
cd /sys/kernel/tracing
echo 4 >buffer_size_kb
echo 'p:nested/entry svm_vcpu_run injected=vcpu->arch.interrupt.injected:u8' >kprobe_events
echo 'snapshot if injected != 0' >events/nested/entry/trigger
