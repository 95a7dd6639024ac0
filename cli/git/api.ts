import type { GitLinkStatus } from '../../proto/index.ts'
import type { Api } from '../connection.ts'

/** Reads a link, without its attempt's output. */
export async function readLink(api: Api, stack: string): Promise<GitLinkStatus | undefined> {
  return (await api.control.listGitLinks({ stack })).links[0]
}
