/**
 * Every operation that is served, under Amazon's name: its route, its inputs, and the permissions that it needs.
 * `routing.ts` finds a request's operation, `inputs.ts` refuses inputs, and `permissions.ts` checks the permissions.
 * A policy's conditions see only the inputs that are declared here. docs/api/s3.md is generated from this table.
 *
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html
 */
import { bucketOperations } from './bucket-operations.ts';
import { objectOperations } from './object-operations.ts';

export const operations = { ...bucketOperations, ...objectOperations };
