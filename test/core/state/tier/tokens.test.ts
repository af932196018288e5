import { test } from 'node:test';
import { bootstrap, Ledger } from '../ledger.ts';

const FIRST = { id: bootstrap.token.id, sha256: bootstrap.token.sha256 };
const ANN = { id: 'ann', sha256: 'of-ann' };
const issue = { type: 'token.issue', ...ANN, by: FIRST, wallMs: 1 } as const;
const rotate = { type: 'token.rotate', id: 'ann', sha256: 'newer', by: FIRST, wallMs: 2 } as const;
const revoke = { type: 'token.revoke', id: 'ann', by: FIRST, wallMs: 3 } as const;

test('a command is refused whose token ended while it was on its way', () => {
  for (const end of [rotate, revoke]) {
    const ledger = new Ledger().accept(bootstrap, issue, end);
    ledger.refuse({ ...issue, id: 'other', sha256: 'other', by: ANN }, 'unauthorized');
    ledger.refuse({ ...rotate, id: FIRST.id, sha256: 'other', by: ANN }, 'unauthorized');
    ledger.refuse({ ...revoke, id: FIRST.id, by: ANN }, 'unauthorized');
  }
});

test('a token has one name, and a name one token', () => {
  const ledger = new Ledger().accept(bootstrap, issue);
  ledger.refuse({ ...issue, id: 'other' }, 'duplicateName', 'token');
  ledger.refuse({ ...issue, sha256: 'other' }, 'duplicateName', 'token.id');
  ledger.refuse({ ...rotate, sha256: ANN.sha256 }, 'duplicateName', 'token');
  for (const command of [rotate, revoke]) ledger.refuse({ ...command, id: 'nobody' }, 'unknownToken', 'name');
});
