// A stack that is deployed from a repository on Gitea, as its team sees it.
import * as grpc from '@grpc/grpc-js'
import { stringify } from 'yaml'
import { unary } from '../../../proto/call.ts'
import { clientFor } from '../../../proto/grpc.ts'
import { type GitAttempt, type GitLinkStatus, GitState, v1 } from '../../../proto/index.ts'
import type { Changes, Repository } from '../../lab/gitea-repository.ts'
import type { RunResult } from '../../lab/run.ts'
import { until } from '../../support/cluster.ts'
import { webhookIn } from '../../support/webhook.ts'
import type { GitSite } from './site.ts'

export const IMAGE = 'skein/tools:1'
const ATTEMPT_TIMEOUT_MS = 45_000

/** The keys of a service that is replaced quickly. */
export const IDLE = {
  image: IMAGE,
  command: 'sleep 100000',
  stop_signal: 'SIGKILL',
  deploy: { update_config: { monitor: '200ms' } },
} as const

export const compose = (services: object, rest: object = {}): Changes => ({
  'compose.yml': stringify({ services, ...rest }, { aliasDuplicateObjects: false }),
})

export class Linked {
  readonly name: string
  readonly repository: Repository
  /** The token with which the link reads the repository. */
  readonly token: string
  readonly #site: GitSite

  private constructor(site: GitSite, name: string, repository: Repository, token: string) {
    this.#site = site
    this.name = name
    this.repository = repository
    this.token = token
  }

  /** Creates a repository with one commit, and a role that is limited to the stack. */
  static async prepare(site: GitSite, name: string, files: Changes): Promise<Linked> {
    const repository = await site.gitea.createRepository(name)
    await repository.push('First version', files)
    const permissions = ['--permission', 'view', '--permission', 'deploy']
    await site.skein('role', 'create', ...permissions, '--stack', name, `${name}-ci`)
    return new Linked(site, name, repository, await site.gitea.createToken())
  }

  /** Links the stack over HTTPS, waits for the first deploy, and adds a webhook for each manager. */
  async link(...flags: string[]): Promise<void> {
    const { gitea, cluster } = this.#site
    const secret = `${this.name}-git`
    const values = `GIT_TOKEN=${this.token}\nDOCKER_AUTH_CONFIG='${this.#site.registryAuth()}'`
    await this.#site.skein('secret', 'create', secret, this.#site.file(values))
    const access = ['--role', `${this.name}-ci`, '--secret', secret, '--ca-file', gitea.caFile]
    const settings = [this.repository.url, ...access, '--status', 'gitea', ...flags]
    const { code, stdout, stderr } = await this.git('link', ...settings)
    if (code !== 0) throw new Error(`skein git link exited with ${code}: ${stdout}${stderr}`)
    for (const { address } of cluster.lab.hosts)
      await this.repository.addWebhook(...webhookIn(stdout, address))
  }

  /** Runs `skein git COMMAND STACK`. */
  git(command: string, ...args: string[]): Promise<RunResult> {
    return this.#site.cluster.skein(this.#site.via, 'git', command, this.name, ...args)
  }

  async status(): Promise<GitLinkStatus> {
    const socket = this.#site.cluster.socket(this.#site.via)
    const control = clientFor(v1.Control, v1, socket, grpc.credentials.createInsecure())
    try {
      const { links } = await unary(control, control.listGitLinks, { stack: this.name })
      return links[0] as GitLinkStatus
    } finally {
      control.close()
    }
  }

  /** Waits until `find` returns something for the link's status. */
  until<T>(find: (status: GitLinkStatus) => T | undefined | false): Promise<T> {
    return until(
      async () => find(await this.status()),
      ATTEMPT_TIMEOUT_MS,
      () => this.#describe(),
    )
  }

  /** Waits until the attempt for a commit has ended. */
  outcome(commit: string): Promise<GitAttempt> {
    return this.until(
      ({ link }) => link?.attempt?.commit === commit && link.attempt.endedAtMs > 0 && link.attempt,
    )
  }

  /** Waits for a commit's attempt. @throws unless it succeeds */
  async deployed(commit: string): Promise<string> {
    const { state } = await this.outcome(commit)
    if (state !== GitState.GIT_SUCCEEDED) throw new Error(await this.#describe())
    return commit
  }

  /** Pushes a commit and waits until it is deployed. @returns its ID */
  async deploy(message: string, changes: Changes): Promise<string> {
    return this.deployed(await this.repository.push(message, changes))
  }

  /** Waits until Gitea shows a final status for a commit, and returns it. */
  reported(commit: string): Promise<string> {
    const final = async (): Promise<string | false> => {
      const { status = 'pending' } = (await this.repository.statuses(commit)).at(-1) ?? {}
      return status !== 'pending' && status
    }
    return until(final, 15_000, () => this.#describe())
  }

  /** The rows of `skein stack history`, newest first. */
  history(): Promise<Record<string, string>[]> {
    return this.#site.cluster.rows(this.#site.via, 'stack', 'history', this.name)
  }

  async #describe(): Promise<string> {
    const { stdout, stderr } = await this.git('logs')
    const { cluster, via } = this.#site
    const status = await cluster.skein(via, 'status')
    return `${await this.#site.skein('git', 'ls')}\n${stdout}${stderr}${status.stdout}`
  }
}
