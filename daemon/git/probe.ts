// Starts Git, OpenSSH and the CLI in the sandboxes that an attempt uses, without any server.
import { sanitizeLine } from '../../runtime/text.ts'
import type { AttemptInput } from '../../services/git/attempt.ts'
import { cliSandbox } from './cli-sandbox.ts'
import { gitSandbox } from './remote.ts'
import { type SandboxDeps, runSandboxed } from './sandbox.ts'
import { keyPair } from './ssh-keys.ts'

const INPUT: AttemptInput = {
  token: '',
  certificatePem: '',
  ageKey: '',
  registryAuth: '',
  variables: {},
  unfetched: [],
  builds: {},
}

/**
 * Returns the error of the first program that fails, or ''.
 * @throws StatusError if a sandbox cannot start
 */
export async function probeSandbox(deps: SandboxDeps): Promise<string> {
  const limitMs = deps.limits.queryMs
  for (const run of [
    { title: 'git', ...gitSandbox(), argv: ['git', 'init', '-q', '--template=', '/tmp/probe'] },
    {
      title: 'the deploy command',
      ...(await cliSandbox(['--version'])),
      input: JSON.stringify(INPUT),
    },
  ]) {
    const { isSuccess, stderr } = await runSandboxed(deps, { ...run, limitMs })
    if (!isSuccess) return `${run.title} failed: ${sanitizeLine(stderr.trim().slice(0, 300))}`
  }
  await keyPair(deps, '')
  return ''
}
