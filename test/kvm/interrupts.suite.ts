/** The nested machine itself gives a guest each interrupt once. See exit-after-injection.sh. */
import { spawnSync } from 'node:child_process';
import { truncateSync, writeFileSync } from 'node:fs';
import test from 'ava';

/** Its timer handler runs for many milliseconds without a VM exit. It ends QEMU with the number of running handlers. */
const bootSector = [
  'fa 31db 8edb', //       cli; xor bx, bx; mov ds, bx
  'c7062000167c', //       mov word [8 * 4], handler
  '891e2200', //           mov [8 * 4 + 2], bx
  'be1400', //             mov si, 20
  'fb f4 ebfd', //         sti; idle: hlt; jmp idle
  '43 83fb01 7512', //     handler: inc bx; cmp bx, 1; jne end
  '66b980969800 67e2fd', // mov ecx, 10000000; loop $
  '4e 7406', //            dec si; jz end
  '4b b020 e620 cf', //    dec bx; mov al, EOI; out PIC, al; iret
  '88d8 e6f4', //          end: mov al, bl; out DEBUG_EXIT, al
];

test('an interrupt handler is not entered again while interrupts are disabled', (t) => {
  const code = bootSector.join('').replaceAll(' ', '');
  writeFileSync('/tmp/disk', Buffer.from(`${code.padEnd(2 * 510, '0')}55aa`, 'hex'));
  truncateSync('/tmp/disk', 2 ** 20);
  const options = '-accel kvm -nodefaults -display none -device isa-debug-exit,iobase=0xf4';
  const { status, stderr } = spawnSync(
    'qemu-system-x86_64',
    [...options.split(' '), '-drive', 'file=/tmp/disk,format=raw,if=virtio'],
    { encoding: 'utf8', timeout: 30_000 },
  );
  const runningHandlers = (status - 1) / 2;
  t.is(runningHandlers, 1, stderr);
});
