// A repository on the lab's Gitea, and a working tree from which real git pushes to it.
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Gitea } from './gitea.ts'
import { runOk } from './run.ts'

/** The new content of each path. `null` deletes a file or directory. */
export type Changes = Readonly<Record<string, string | { readonly linkTo: string } | null>>

export interface CommitStatus {
  readonly id: number
  /** "pending", "success", "failure" or "error". */
  readonly status: string
  readonly context: string
  readonly description: string
}

export class Repository {
  readonly url: string
  readonly sshUrl: string
  /** The working tree. All hosts can read it. */
  readonly dir: string
  readonly #gitea: Gitea
  readonly #path: string

  /** @param path OWNER/NAME */
  constructor(gitea: Gitea, path: string) {
    this.#gitea = gitea
    this.#path = path
    this.url = `${gitea.url}/${path}.git`
    this.sshUrl = `${gitea.sshUrl}/${path}.git`
    this.dir = join(gitea.host.dir, 'repositories', path)
  }

  /** Sets up a directory so that a plain `git push` on Gitea's host works in it. */
  async init(dir = this.dir): Promise<void> {
    mkdirSync(dir, { recursive: true })
    await runOk(['git', 'init', '--quiet', '--initial-branch=main', dir])
    const settings = `[user]
name = Developer
email = developer@lab.test
[commit]
gpgSign = false
[remote "origin"]
url = ${this.url}
fetch = +refs/heads/*:refs/remotes/origin/*
[push]
default = current
[http]
proxy =
extraHeader = Authorization: token ${this.#gitea.adminToken}
sslCAInfo = ${this.#gitea.caFile}
`
    writeFileSync(join(dir, '.git/config'), settings, { flag: 'a' })
  }

  /** Runs git in the working tree, and returns its output without the last newline. */
  async git(...args: string[]): Promise<string> {
    // This variable would override the repository's setting.
    const env = { GIT_SSL_CAINFO: this.#gitea.caFile }
    const argv = this.#gitea.host.command(['git', ...args], this.dir)
    return (await runOk(argv, { env, title: `git ${args.join(' ')}` })).trimEnd()
  }

  /** Commits the changes without pushing them. @returns the commit's ID */
  async commit(message: string, changes: Changes): Promise<string> {
    for (const [path, content] of Object.entries(changes)) {
      const file = join(this.dir, path)
      rmSync(file, { recursive: true, force: true })
      if (content === null) continue
      mkdirSync(dirname(file), { recursive: true })
      if (typeof content === 'string') writeFileSync(file, content)
      else symlinkSync(content.linkTo, file)
    }
    await this.git('add', '--all')
    await this.git('commit', '--quiet', '--allow-empty', '--message', message)
    return this.git('rev-parse', 'HEAD')
  }

  /** Commits the changes and pushes the current branch. @returns the commit's ID */
  async push(message: string, changes: Changes): Promise<string> {
    const commit = await this.commit(message, changes)
    await this.git('push', '--quiet')
    return commit
  }

  /** Replaces all commits after `base` with a new one. @returns the commit's ID */
  async forcePush(base: string, message: string, changes: Changes): Promise<string> {
    await this.git('reset', '--quiet', '--hard', base)
    const commit = await this.commit(message, changes)
    await this.git('push', '--quiet', '--force')
    return commit
  }

  /** Pushes a commit that reverts another. @returns the new commit's ID */
  async revert(commit: string): Promise<string> {
    await this.git('revert', '--no-commit', commit)
    return this.push(`Revert ${commit.slice(0, 7)}`, {})
  }

  /** Grants read access to a public key, given as a line of authorized_keys. */
  async addDeployKey(key: string): Promise<void> {
    await this.#api('POST', 'keys', { title: key.slice(-40), key, read_only: true })
  }

  /** Generates a key pair with read access. @returns the private key's file */
  async createDeployKey(): Promise<string> {
    const file = `${this.dir}.key`
    await runOk(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', file])
    await this.addDeployKey(readFileSync(`${file}.pub`, 'utf8').trim())
    return file
  }

  /** Has Gitea post a signed request to `url` after each push. */
  async addWebhook(url: string, secret: string): Promise<void> {
    const config = { url, secret, content_type: 'json' }
    await this.#api('POST', 'hooks', { type: 'gitea', active: true, events: ['push'], config })
  }

  /** Returns the statuses that were reported for a commit, oldest first. */
  async statuses(commit: string): Promise<readonly CommitStatus[]> {
    const all = await this.#api<CommitStatus[] | null>('GET', `statuses/${commit}?limit=50`)
    return (all ?? []).toSorted((a, b) => a.id - b.id)
  }

  #api<T>(method: string, path: string, body?: object): Promise<T> {
    return this.#gitea.api(method, `/repos/${this.#path}/${path}`, body)
  }
}
