import { openTransactions, type StoreParts } from '../../table/transaction/open-store.ts';
import { type Store, tableNames } from './port.ts';

export const openStore = (parts: StoreParts): Store =>
  openTransactions(parts, { name: 'network', tableNames });
