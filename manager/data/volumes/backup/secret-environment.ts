import { StatusError } from '../../../../runtime/errors.ts'
import { environmentOf } from '../../../../services/backup/repository.ts'
import type { ReadTx } from '../../../state/store/types.ts'

/**
 * Returns the environment variables in a repository's secret: the password and the storage
 * credentials. The result is empty if no secret is specified.
 * @throws StatusError NotFound if the secret does not exist
 */
export function environmentFrom(tx: ReadTx, secret: string): Readonly<Record<string, string>> {
  if (secret === '') return {}
  const data = tx.byName('secret', secret)[0]?.spec?.data
  if (!data)
    throw new StatusError(
      'NotFound',
      `secret ${secret} not found; it is required to open the backup repository`,
    )
  return environmentOf(data)
}
