// Runs a command for a Git link, in the sandbox that the daemon has started in a checkout.
// @see docs/design/git.md
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hasCode } from '../../runtime/errors.ts'
import { isObject, tryParseJson } from '../../runtime/json.ts'
import { type AttemptInput, type AttemptResult, contentName } from '../../services/git/attempt.ts'
import { Exit, Failure, isTransient } from '../failure.ts'
import { type CliDeps, run } from '../run.ts'
import { CheckoutFiles } from './checkout.ts'

export async function runAttempt(
  argv: readonly string[],
  input: AttemptInput,
  deps: CliDeps,
): Promise<AttemptResult> {
  const auths = onlyAuths(input.registryAuth)
  if (auths === undefined) {
    const error =
      "the link's registry credentials are not a JSON object; correct DOCKER_AUTH_CONFIG in its secret, or use --with-registry-auth"
    return { error, isTransient: false, builds: input.builds }
  }
  const files = new CheckoutFiles(process.cwd(), input.unfetched)
  for (const each of input.unfetched)
    deps.stderr.write(`Warning: did not fetch ${contentName(each)}: ${each.reason}\n`)
  const builds = new Map(Object.entries(input.builds))
  const dockerConfig = mkdtempSync(join(tmpdir(), 'docker-'))
  const configFile = join(dockerConfig, 'config.json')
  writeFileSync(configFile, auths, { mode: 0o600 })
  process.env['DOCKER_CONFIG'] = dockerConfig
  // These are Node's libraries, which may not suit the programs that this process starts.
  delete process.env['LD_LIBRARY_PATH']
  const trust = { verify: 'hostname', ca: input.certificatePem, isPinned: true } as const
  const outcome = { error: '', isTransient: false }
  let unsetVariables: readonly string[] = []
  const onUnset = (names: readonly string[]): void => void (unsetVariables = names)
  const exit = await run(argv, {
    ...deps,
    attempt: { variables: input.variables, files, builds, onUnset },
    decryptionEnv: input.ageKey === '' ? {} : { SOPS_AGE_KEY: input.ageKey },
    connect: (host, _access, signal) =>
      deps.connect(host, { token: input.token, trust }, signal).catch((error: unknown) => {
        outcome.isTransient = true
        throw error
      }),
    onFailure(failure) {
      const { message, why, cause } = failure
      outcome.error = why.length === 0 ? message : `${message}: ${why.join('; ')}`
      outcome.isTransient ||= isTransient(cause) || hasCode(cause, 'Aborted')
      if (!hasCode(cause, 'PermissionDenied')) return failure
      const next = ['change the file, or give the link a role that has this permission (--role)']
      return new Failure(message, { why, next, cause })
    },
  })
  if (exit !== Exit.DONE) outcome.error ||= `the deploy command exited with code ${exit}`
  return {
    ...outcome,
    unsetVariables,
    awaitedContent: [...files.awaited],
    builds: Object.fromEntries(builds),
  }
}

/**
 * Other keys of Docker's configuration name programs to run.
 * @returns undefined if the configuration is not a JSON object
 */
function onlyAuths(config: string): string | undefined {
  const parsed = tryParseJson(config || '{}')
  return isObject(parsed) ? JSON.stringify({ auths: parsed['auths'] ?? {} }) : undefined
}
