// Runs `skein deploy` on a checkout, as a remote client of this manager.
import type { GitDeployRequest, GitDeployResult } from '../../manager/git/runner.ts'
import { joinAddress, splitAddress } from '../../runtime/address.ts'
import { StatusError, hasCode } from '../../runtime/errors.ts'
import { type AttemptInput, type AttemptResult } from '../../services/git/attempt.ts'
import type { CheckedOutCommit } from './checkout.ts'
import { cliSandbox } from './cli-sandbox.ts'
import { mebibytes } from './limits.ts'
import { type SandboxDeps, runSandboxed } from './sandbox.ts'
import { registrySecrets, scrubber } from './scrub.ts'
import { CHECKOUT_MOUNT } from './workspace.ts'

const LOOPBACK: Readonly<Record<string, string>> = {
  '': '127.0.0.1',
  '0.0.0.0': '127.0.0.1',
  '::': '127.0.0.1',
}

export interface DeployDeps extends SandboxDeps {
  /** The `api-listen` option. */
  readonly apiListen: string
  /** Returns the certificate chain of the HTTPS API, or '' while it is not listening. */
  readonly apiCertificate: () => string
}

/** @throws StatusError if the command cannot be started, or the signal is aborted */
export async function deployCheckout(
  deps: DeployDeps,
  checkout: CheckedOutCommit,
  request: GitDeployRequest,
  signal: AbortSignal,
): Promise<GitDeployResult> {
  const { limits } = deps
  const { token, ageKey, registryAuth, variables, builds } = request
  const cli = await cliSandbox([hostFlag(deps), ...deployArguments(request)])
  const input: AttemptInput = {
    token,
    ageKey,
    registryAuth,
    builds,
    certificatePem: deps.apiCertificate(),
    variables: { ...variables, SKEIN_COMMIT: checkout.commit },
    unfetched: checkout.unfetched,
  }
  const scrub = scrubber(
    [token, ageKey, ...registrySecrets(registryAuth)],
    Object.values(variables),
    request.addresses,
  )
  const clean = (line: string): string =>
    scrub(line).replaceAll(`${checkout.root}/`, '').slice(0, limits.lineCharacters)
  try {
    const { result } = await runSandboxed(deps, {
      title: 'the deploy',
      limitMs: limits.deployMs,
      ...cli,
      mounts: [...cli.mounts, { source: checkout.source, target: CHECKOUT_MOUNT }],
      cwd: checkout.root,
      input: JSON.stringify(input),
      onLine: line => request.onLine(clean(line)),
      signal,
    })
    if (result === '') {
      const error = `the deploy command crashed, possibly at its memory limit of ${mebibytes(limits.memoryBytes)}`
      return { error, isTransient: false, builds }
    }
    const parsed = JSON.parse(result) as AttemptResult
    return { ...parsed, error: clean(parsed.error) }
  } catch (error) {
    if (!hasCode(error, 'DeadlineExceeded', 'ResourceExhausted')) throw error
    return { error: error.message, isTransient: false, builds }
  }
}

function hostFlag({ apiListen, apiCertificate }: DeployDeps): string {
  if (apiListen === 'off')
    throw new StatusError(
      'FailedPrecondition',
      'a Git link deploys through the HTTPS API, but the leader runs with --api-listen off; set an address on every manager, such as 127.0.0.1:2443',
    )
  if (apiCertificate() === '')
    throw new StatusError(
      'Unavailable',
      `the leader's HTTPS API is not listening on ${apiListen}; its log has the reason`,
    )
  const { host, port } = splitAddress(apiListen)
  return `--host=https://${joinAddress(LOOPBACK[host] ?? host, port)}`
}

function deployArguments(request: GitDeployRequest): readonly string[] {
  return [
    ['--progress=plain', 'deploy', `--name=${request.stack}`, `--message=${request.message}`],
    ['--atomic', '--prune', '--resolve-image=never', '--detach'],
    ...(request.force ? ['--force'] : []),
    ...(request.skipsCheckpoint ? ['--no-checkpoint'] : []),
    ...request.files.map(file => `--file=${file}`),
    ...request.profiles.map(profile => `--profile=${profile}`),
    ...(request.registryAuth === '' ? [] : ['--with-registry-auth']),
  ].flat()
}
