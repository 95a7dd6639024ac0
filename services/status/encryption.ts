import type { Network, Node } from '../../proto/index.ts'
import { waitCause } from '../wait/wait.ts'
import { encryptionWait } from '../net/encryption.ts'
import type { Finding } from './problem.ts'

export function encryptionFinding(
  network: Network,
  nodes: ReadonlyMap<string, Node>,
): Finding | undefined {
  const wait = encryptionWait([network], nodes)
  return (
    wait && {
      code: 'encryption-waiting',
      message: `is not fully encrypted yet: ${waitCause(wait)}`,
      remedy: wait.override,
      sinceMs: network.encryption?.sinceMs,
    }
  )
}
