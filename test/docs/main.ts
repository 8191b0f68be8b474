/** `npm run docs`: writes the generated reference pages. */

import { writeFileSync } from 'node:fs';
import { referenceText } from '../cluster/settings/reference.ts';
import { featureMatrix } from '../hypervisors/matrix.ts';
import { cliReference } from './cli.ts';
import { findingsReference } from './findings.ts';
import { formatLevelsReference } from './format-levels.ts';
import { limitsReference } from './limits.ts';
import { metricsReference } from './metrics.ts';
import { objectStoragePage } from './object-storage.ts';
import { openApiReference } from './openapi.ts';
import { operatorApiReference } from './operator-api.ts';
import { s3Page } from './s3.ts';
import { keysPage } from './secrets.ts';
import { serverStatesReference } from './server-states.ts';
import { siteStatesReference } from './site-states.ts';

export const generatedPages = {
  'docs/api/object-storage.md': objectStoragePage,
  'docs/api/s3.md': s3Page,
  'docs/operate/keys.md': keysPage,
  'docs/reference/cli.md': cliReference,
  'docs/reference/configuration.md': referenceText,
  'docs/reference/findings.md': findingsReference,
  'docs/reference/format-levels.md': formatLevelsReference,
  'docs/reference/hypervisors.md': featureMatrix,
  'docs/reference/limits.md': limitsReference,
  'docs/reference/metrics.md': metricsReference,
  'docs/reference/server-states.md': serverStatesReference,
  'docs/reference/site-states.md': siteStatesReference,
  'docs/reference/openapi.json': openApiReference,
  'docs/reference/operator-api.md': operatorApiReference,
};

if (import.meta.main)
  for (const [file, generate] of Object.entries(generatedPages)) writeFileSync(file, generate());
