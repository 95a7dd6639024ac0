// Runs Gitea on a lab host, usually `lab.client`, with HTTPS and SSH. It is offline, and sends
// webhooks only to the lab's subnet. It outlives the process that starts it, and ends with the lab.
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { serverCertificate } from '../support/server-certificate.ts'
import { LabError } from './errors.ts'
import { giteaProgram } from './gitea-program.ts'
import { Repository } from './gitea-repository.ts'
import { tail } from './holder.ts'
import type { Host } from './host.ts'
import { isRunning, identify, type ProcessId } from './processes.ts'
import { runOk } from './run.ts'
import { waitFor } from './wait.ts'

const START_TIMEOUT_MS = 120_000
const STOP_TIMEOUT_MS = 20_000
/** Gitea refuses to run as root. */
const ACCOUNT = { user: 'nobody', group: 'nogroup' }
const SSH_PORT = 2222
/** The user who owns all repositories. */
export const GITEA_OWNER = 'acme'

/** Wraps the command that produces the content of a fetch. See `holdFetches`. */
const PACK_OBJECTS = `#!/bin/sh
while [ -e "\${0%/*}/hold" ]; do : > "\${0%/*}/held"; sleep 0.1; done
exec "$@"
`

export interface GiteaOptions {
  /** The name in URLs and in the certificate. The caller makes it resolve. @default the address */
  readonly name?: string
  /** The HTTPS port. @default 3000 */
  readonly port?: number
}

export class Gitea {
  readonly host: Host
  /** The HTTPS URL, without a path. */
  readonly url: string
  readonly sshUrl: string
  /** A PEM file with the root that verifies the server. All hosts can read it. */
  readonly caFile: string
  readonly logFile: string
  readonly dir: string
  /** The owner's password, for the web interface. */
  readonly password = randomBytes(12).toString('hex')
  /** A token with all of the owner's rights, which this class and its repositories use. */
  adminToken = ''
  readonly #program: string
  #process: ProcessId | undefined

  private constructor(host: Host, program: string, name: string, port: number) {
    this.host = host
    this.#program = program
    this.url = `https://${name}${port === 443 ? '' : `:${port}`}`
    this.sshUrl = `ssh://git@${name}:${SSH_PORT}`
    this.dir = join(host.dir, 'gitea')
    this.caFile = join(host.dir, 'gitea-ca.pem')
    this.logFile = join(host.dir, 'gitea.log')
  }

  /** Sets up a new server, and resolves once it responds. */
  static async start(host: Host, options: GiteaOptions = {}): Promise<Gitea> {
    const { name = host.address, port = 3000 } = options
    const gitea = new Gitea(host, await giteaProgram(() => undefined), name, port)
    const { dir } = gitea
    const { rootPem, certificatePem, keyPem } = await serverCertificate(name)
    mkdirSync(dir)
    writeFileSync(gitea.caFile, rootPem)
    writeFileSync(join(dir, 'certificate.pem'), certificatePem)
    writeFileSync(join(dir, 'key.pem'), keyPem, { mode: 0o600 })
    writeFileSync(join(dir, 'app.ini'), configuration(gitea, name, port))
    writeFileSync(join(dir, 'pack-objects'), PACK_OBJECTS, { mode: 0o755 })
    await gitea.#generateHostKey()
    await gitea.resume()
    const owner = ['--username', GITEA_OWNER, '--email', 'acme@lab.test', '--admin']
    const login = ['--password', gitea.password, '--must-change-password=false']
    await runOk(host.command(gitea.#command('admin', 'user', 'create', ...owner, ...login), dir))
    gitea.adminToken = await gitea.createToken('all')
    return gitea
  }

  /** Starts the server after `stop`. It keeps its repositories. */
  async resume(): Promise<void> {
    const { host, dir, logFile } = this
    const { pid } = await host.spawn(this.#command('web'), { logFile, cwd: dir })
    const started = identify(pid)
    this.#process = started
    const hasExited = (): boolean => started === undefined || !isRunning(started)
    const responds = (): Promise<boolean> =>
      this.#curl([], '/api/healthz').then(Boolean, () => false)
    await waitFor(async () => hasExited() || responds(), START_TIMEOUT_MS, 250)
    if (!(await responds())) throw new LabError(`Gitea did not start:\n${tail(logFile)}`)
  }

  async stop(): Promise<void> {
    const running = this.#process
    if (running === undefined || !isRunning(running)) return
    process.kill(-running.pid, 'SIGKILL')
    if (!(await waitFor(() => !isRunning(running), STOP_TIMEOUT_MS, 20)))
      throw new LabError('Gitea did not stop')
  }

  /** Calls a path below /api/v1 as the owner. @throws {LabError} unless the status is 2xx */
  async api<T>(method: string, path: string, body?: object): Promise<T> {
    return this.#api(['-H', `Authorization: token ${this.adminToken}`], method, path, body)
  }

  /** @param scope by default, enough to read repositories and to report commit statuses */
  async createToken(scope = 'write:repository'): Promise<string> {
    const login = ['-u', `${GITEA_OWNER}:${this.password}`]
    const request = { name: randomBytes(6).toString('hex'), scopes: [scope] }
    const path = `/users/${GITEA_OWNER}/tokens`
    return (await this.#api<{ sha1: string }>(login, 'POST', path, request)).sha1
  }

  /** Creates an empty private repository, whose default branch is `main`, and a working tree. */
  async createRepository(name: string): Promise<Repository> {
    await this.api('POST', '/user/repos', { name, private: true, default_branch: 'main' })
    const repository = new Repository(this, `${GITEA_OWNER}/${name}`)
    await repository.init()
    return repository
  }

  /** Returns the SSH server's key as "TYPE BASE64". */
  hostKey(): string {
    return readFileSync(join(this.dir, 'host-key.pub'), 'utf8').trim()
  }

  /** Restarts the server with a new SSH host key. */
  async changeHostKey(): Promise<void> {
    await this.stop()
    await this.#generateHostKey()
    await this.resume()
  }

  /** Stalls all fetches, but neither polls nor pushes, until `release` is called. */
  holdFetches(): { isHolding(): boolean; release(): void } {
    const [hold, held] = [join(this.dir, 'hold'), join(this.dir, 'held')]
    rmSync(held, { force: true })
    writeFileSync(hold, '')
    return { isHolding: () => existsSync(held), release: () => rmSync(hold) }
  }

  async #generateHostKey(): Promise<void> {
    const file = join(this.dir, 'host-key')
    rmSync(file, { force: true })
    await runOk(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', file])
    await runOk(['chown', '-R', `${ACCOUNT.user}:${ACCOUNT.group}`, this.dir])
  }

  async #api<T>(login: string[], method: string, path: string, body?: object): Promise<T> {
    const content = body ? ['--json', JSON.stringify(body)] : []
    const reply = await this.#curl([...login, '-X', method, ...content], `/api/v1${path}`)
    return JSON.parse(reply || 'null') as T
  }

  #curl(args: readonly string[], path: string): Promise<string> {
    const curl = ['curl', '-sS', '--fail-with-body', '--noproxy', '*', '--cacert', this.caFile]
    return runOk(this.host.command([...curl, ...args, this.url + path]), { title: `Gitea ${path}` })
  }

  #command(...args: string[]): string[] {
    const account = [`--reuid=${ACCOUNT.user}`, `--regid=${ACCOUNT.group}`, '--clear-groups']
    const lowPorts = ['--inh-caps=+net_bind_service', '--ambient-caps=+net_bind_service']
    const env = ['env', '-i', 'PATH=/usr/bin:/bin', `HOME=${this.dir}`, `USER=${ACCOUNT.user}`]
    const paths = ['--work-path', this.dir, '--config', join(this.dir, 'app.ini')]
    return [...env, 'setpriv', ...account, ...lowPorts, this.#program, ...paths, ...args]
  }
}

function configuration({ host, dir, url }: Gitea, name: string, port: number): string {
  return `RUN_USER = ${ACCOUNT.user}
RUN_MODE = prod
[server]
PROTOCOL = https
DOMAIN = ${name}
ROOT_URL = ${url}/
LOCAL_ROOT_URL = https://${host.address}:${port}/
HTTP_ADDR = ${host.address}
HTTP_PORT = ${port}
CERT_FILE = ${dir}/certificate.pem
KEY_FILE = ${dir}/key.pem
OFFLINE_MODE = true
LFS_START_SERVER = true
LFS_JWT_SECRET = ${'A'.repeat(43)}
START_SSH_SERVER = true
BUILTIN_SSH_SERVER_USER = git
SSH_LISTEN_HOST = ${host.address}
SSH_PORT = ${SSH_PORT}
SSH_SERVER_HOST_KEYS = ${dir}/host-key
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
[git.config]
uploadpack.packObjectsHook = ${dir}/pack-objects
[security]
INSTALL_LOCK = true
[service]
DISABLE_REGISTRATION = true
[webhook]
ALLOWED_HOST_LIST = ${host.address.replace(/\d+$/, '0/24')}
; A manager's certificate is issued by its cluster's CA.
SKIP_TLS_VERIFY = true
[queue]
; The default queue is polled, which delays webhooks.
TYPE = channel
[indexer]
ISSUE_INDEXER_TYPE = db
[cron.update_checker]
ENABLED = false
[actions]
ENABLED = false
[log]
LEVEL = Warn
; One line for each request.
logger.access.MODE = access
[log.access]
MODE = console
LEVEL = Info
COLORIZE = false
`
}
