/** The program of a watchdog: resumes the paused machine whose folder is the working directory. */
import { machineFiles } from '../machine-folder.ts';
import { openQmp } from './qmp.ts';

const qmp = await openQmp({ folder: '.', name: machineFiles.monitor }, () => undefined);
await qmp.execute('cont');
qmp.close();
