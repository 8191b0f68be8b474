/** A certificate of a cluster's CA for 127.0.0.1. Issuing starts a process, so the files of a batch share this one. */
import { issueCertificate } from '../../agent/http/tls/cluster-certificate.ts';

export const loopbackSubject = { secret: 'AAAA', names: ['127.0.0.1', 'host.test'] };
export const loopbackCertificate = await issueCertificate(loopbackSubject, Date.now());
