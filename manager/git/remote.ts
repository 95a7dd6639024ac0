import type { GitLink } from '../../proto/index.ts'
import type { GitRemote } from './runner.ts'

export function remoteOf({ spec, secrets }: GitLink): GitRemote {
  const { url = '', hostKeys = [], caPem = '' } = spec ?? {}
  const { token = '', username = '', sshKey = '' } = secrets ?? {}
  return { url, hostKeys, caPem, token, username, sshKey }
}
