import type { GitLinkStatus } from '../../proto/index.ts'
import { hasCode } from '../../runtime/errors.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'

/** Runs a `git` command, and explains the error of a manager that has no Git methods. */
export async function withGitApi(
  context: CommandContext,
  work: (api: Api) => Promise<void>,
  release = '0.4',
): Promise<void> {
  try {
    await work(await context.connect())
  } catch (error) {
    if (!hasCode(error, 'Unimplemented')) throw error
    throw outdatedManagers(release)
  }
}

export function outdatedManagers(release: string): Failure {
  const next = ['skein upgrade']
  return new Failure(`this command requires Skein ${release} on the managers`, { next })
}

/** Reads a link, without its attempt's output. */
export async function readLink(api: Api, stack: string): Promise<GitLinkStatus | undefined> {
  return (await api.control.listGitLinks({ stack })).links[0]
}
