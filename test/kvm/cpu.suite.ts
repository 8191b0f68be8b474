/** CPU models, the check before a live migration, downtime steps, the iothread and direct disk I/O. */
import '../hypervisors/cpu.slow.test.ts';
