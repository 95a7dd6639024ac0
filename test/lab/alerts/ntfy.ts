// Runs an ntfy server on a lab host. It has no upstream server, so nothing leaves the lab.
import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { serverCertificate } from '../../support/server-certificate.ts'
import { condaPackage } from '../conda.ts'
import { LabError } from '../errors.ts'
import type { Host } from '../host.ts'
import { type Program, startProgram } from '../program.ts'
import { runOk } from '../run.ts'
import { waitFor } from '../wait.ts'

const START_TIMEOUT_MS = 60_000
const HTTP_PORT = 2586

export interface NtfyMessage {
  /** In seconds since the epoch. */
  readonly time: number
  readonly title: string
  readonly message: string
  readonly priority?: number
  readonly click?: string
}

export interface Ntfy {
  /** The plain HTTP URL, without a topic. */
  readonly url: string
  /** Verifies the server on port 443. */
  readonly rootPem: string
  messages(topic: string): Promise<readonly NtfyMessage[]>
  /** Starts the server after `stop`. It keeps its messages. */
  start(): Promise<void>
  stop(): Promise<void>
}

/**
 * Resolves once the server responds. The caller must stop it.
 * @param name the name in its certificate
 */
export async function startNtfy(host: Host, name = host.address): Promise<Ntfy> {
  const binary = join(await condaPackage('ntfy', () => undefined), 'bin/ntfy')
  const dir = mkdtempSync(join(host.dir, 'ntfy-'))
  const { rootPem, certificatePem, keyPem } = await serverCertificate(name)
  const config = {
    'listen-http': `${host.address}:${HTTP_PORT}`,
    'listen-https': `${host.address}:443`,
    'cert-file': join(dir, 'certificate.pem'),
    'key-file': join(dir, 'key.pem'),
    'cache-file': join(dir, 'cache.db'),
    // The test's own polling must not be rate limited.
    'visitor-request-limit-exempt-hosts': host.address,
  }
  writeFileSync(config['cert-file'], certificatePem)
  writeFileSync(config['key-file'], keyPem, { mode: 0o600 })
  writeFileSync(join(dir, 'server.yml'), JSON.stringify(config))
  const url = `http://${config['listen-http']}`
  const get = (path: string): Promise<string> =>
    runOk(host.command(['curl', '-fsS', '--noproxy', '*', url + path]))
  const responds = (): Promise<boolean> => get('/v1/health').then(Boolean, () => false)
  let program: Program | undefined
  const ntfy: Ntfy = {
    url,
    rootPem,
    async messages(topic) {
      const lines = (await get(`/${topic}/json?poll=1`)).split('\n').filter(Boolean)
      return lines.map(line => JSON.parse(line) as NtfyMessage)
    },
    async start() {
      program = startProgram(host.command([binary, 'serve', '-c', join(dir, 'server.yml')]), {})
      if (await waitFor(responds, START_TIMEOUT_MS, 100)) return
      await program.stop()
      throw new LabError(`ntfy did not start:\n${program.output()}`)
    },
    stop: async () => program?.stop(),
  }
  await ntfy.start()
  return ntfy
}
