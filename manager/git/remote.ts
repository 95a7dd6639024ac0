import type { GitLink } from '../../proto/index.ts'
import { loginOf } from '../../services/git/keys.ts'
import type { GitRemote } from './runner.ts'

export function remoteOf({ spec, secrets }: GitLink): GitRemote {
  const { url = '', hostKeys = [], caPem = '' } = spec ?? {}
  return { url, hostKeys, caPem, ...loginOf(secrets), sshKey: secrets?.sshKey ?? '' }
}
