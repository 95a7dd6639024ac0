import type { Store } from '../../manager/state/store/types.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'

/** The name of the secret that addBackupSecret() creates. */
export const BACKUP_SECRET = 'password'

/** Creates the secret that a remote backup destination requires, unless it exists. */
export function addBackupSecret(store: Pick<Store, 'update'>): Promise<void> {
  const spec = { annotations: { name: BACKUP_SECRET }, data: Buffer.from('RESTIC_PASSWORD=test') }
  return store.update(tx => {
    if (!tx.get('secret', BACKUP_SECRET))
      tx.create('secret', make(v1.Secret, { id: BACKUP_SECRET, spec }))
  })
}
