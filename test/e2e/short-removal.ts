/** Loaded with `--import`: dev agents drop a dead host from the layout after the time in SHOAL_TEST_REMOVAL_MS. */
import { rehearsalSettings } from '../../agent/ring/settings.ts';

Object.assign(rehearsalSettings, { deadRemoveMs: Number(process.env.SHOAL_TEST_REMOVAL_MS) });
