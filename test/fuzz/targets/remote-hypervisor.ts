/** The answers of ESX, XenServer and Hyper-V hosts. */
import { parseAnswer as parseSoap } from '../../../agent/hypervisor/esx/soap.ts';
import { parseAnswer as parseScript } from '../../../agent/hypervisor/hyperv/powershell.ts';
import { parseAnswer as parseXenApi } from '../../../agent/hypervisor/xenserver/xen-api.ts';
import { jsonTarget, type Target, textTarget, withoutValid } from '../target.ts';

const refusals = ['UNREACHABLE', 'CONFLICT', 'BUSY', 'NO_CAPACITY', 'NOT_FOUND', 'TIMEOUT'] as const;
const envelope = (body: string): string => `<s:Envelope xmlns:s="s"><s:Body>${body}</s:Body></s:Envelope>`;
const asOutput = (json: string): string => `shoal:${Buffer.from(json).toString('base64')}\r\n`;

export const remoteHypervisorTargets = (): readonly Target[] =>
  [
    textTarget({ name: 'vSphere answer', refusals, run: (text) => parseSoap('Login', text) }, [
      envelope('<LoginResponse><returnval type="Task">task-1</returnval></LoginResponse>'),
      envelope(
        '<s:Fault><faultstring>No</faultstring><detail><F xsi:type="NoDiskSpace"/></detail></s:Fault>',
      ),
    ]),
    jsonTarget({ name: 'XenAPI answer', refusals, run: (text) => parseXenApi('VM.start', text) }, [
      { jsonrpc: '2.0', result: 'OpaqueRef:1', id: 1 },
      { jsonrpc: '2.0', error: { code: 1, message: 'SR_FULL', data: ['1', '2'] }, id: 1 },
    ]),
    jsonTarget({ name: 'PowerShell answer', refusals, run: (text) => parseScript('power', asOutput(text)) }, [
      { result: { cpus: 2 } },
      { error: 'No', errorId: 'InvalidState,StartVM' },
    ]),
  ].map(withoutValid);
