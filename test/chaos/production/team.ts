// The team that owns a stack: its repository, its checkouts, its limited role, and what it believes
// to be running.
import { dirname } from 'node:path'
import type { Repository } from '../../lab/gitea-repository.ts'
import type { RunResult } from '../../lab/run.ts'
import type { Episode } from './oracle/episode.ts'
import { type App, hasProjectFiles, type Origin, type StackName } from './plan.ts'
import { imageOf, projectFiles } from './project.ts'
import type { Site } from './site.ts'

const SITE_PAGES = 150
export const WAIT = '--timeout 120s'

export interface Revision {
  readonly number: number
  readonly apps: readonly App[]
}

export interface Link {
  readonly repository: Repository
  /** The latest commit that was deployed successfully. */
  goodCommit: string
}

export class Team {
  readonly stack: StackName
  /** The project directory on the laptop. */
  readonly dir: string
  /** What should be running, according to the commands that Skein has accepted. */
  live: readonly App[] = []
  /** The revisions that were deployed successfully, oldest first. */
  revisions: Revision[] = []
  /** Set if the plan has a push to this stack. */
  link?: Link
  readonly #site: Site
  readonly #isGit: boolean
  #files = new Map<string, string>()
  /** The version of the code that was last built or pushed, by application. */
  readonly #built = new Map<string, number>()
  #version = 1
  #hasNeededHost = false

  constructor(site: Site, stack: StackName, isGit: boolean) {
    this.#site = site
    this.stack = stack
    this.dir = `/home/ann/${stack}`
    this.#isGit = isGit
  }

  /** Returns a version number that has not been used yet. */
  nextVersion(): number {
    return ++this.#version
  }

  /** Returns the live applications with one of them changed. */
  with(app: App, change: Partial<App>): readonly App[] {
    return this.live.map(each => (each.id === app.id ? { ...each, ...change } : each))
  }

  /** Runs `skein` on the laptop. */
  skein(command: string, dir?: string): Promise<RunResult> {
    const start = dir === undefined ? '' : `cd ${dir} && `
    return this.#remote((url, token) => `${start}SKEIN_TOKEN=${token} skein -H ${url} ${command}`)
  }

  /** Sends a request that the console would send. */
  console(path: string, body?: object): Promise<RunResult> {
    const json = body ? ` --json ${quote(JSON.stringify(body))}` : ''
    const curl = 'curl -sS --fail-with-body -m 60 --cacert ~/ca.pem'
    return this.#remote((url, token) => `${curl} --oauth2-bearer ${token} ${url}${path}${json}`)
  }

  /** Writes the project's files on the laptop, commits them, and pushes changed images. */
  async commit(apps: readonly App[]): Promise<void> {
    const { laptop, registry } = this.#site
    const files = projectFiles(apps, registry)
    const lines = [...files]
      .filter(([path, text]) => this.#files.get(path) !== text)
      .map(([path, text]) => `cat > ${path} <<'EOF'\n${text}EOF`)
    if (lines.length === 0) return
    if (this.#files.size === 0) await this.#createProject(apps, [...files.keys()])
    this.#files = files
    // A team without Git shares archives. The repository outside its directory only produces them.
    const git = this.#isGit ? 'git' : `git --git-dir ~/${this.stack}.git --work-tree .`
    lines.push(`${git} add -A && ${git} commit -qm update${this.#isGit ? ' && git push -q' : ''}`)
    for (const app of this.#unbuilt(apps, 'pulled')) {
      const image = imageOf(app, registry)
      lines.push(`docker build -qt ${image} ${app.id} && docker push -q ${image}`)
      this.#built.set(app.id, app.code)
    }
    await this.#site.run(laptop, [`cd ${this.dir}`, ...lines].join('\n'))
  }

  /** Commits and deploys a version of the project. @returns whether the command succeeded */
  async deploy(episode: Episode, apps: readonly App[], from: Origin, flags = ''): Promise<boolean> {
    await this.commit(apps)
    const unbuilt = this.#unbuilt(apps, 'built')
    const command = `deploy ${WAIT}${unbuilt.length > 0 ? ' --build' : ''} ${flags}`.trim()
    // A build on another node, or without its cache, gives a new image even for unchanged code.
    if (unbuilt.length > 0)
      for (const app of apps) if (app.image === 'built') episode.changed.add(app.id)
    const isDone = await this.apply(episode, apps, () => this.#deployFrom(from, command))
    for (const app of unbuilt) this.#built.set(app.id, isDone ? app.code : 0)
    return isDone
  }

  /** Commits a version that `deploy` builds and deploys in another way. */
  async deployWithBuilds(
    episode: Episode,
    apps: readonly App[],
    deploy: () => Promise<boolean>,
  ): Promise<void> {
    await this.commit(apps)
    const built = apps.filter(({ image }) => image === 'built')
    for (const { id } of built) episode.changed.add(id)
    const isDone = await this.apply(episode, apps, async () => ({ code: (await deploy()) ? 0 : 1 }))
    for (const app of built) this.#built.set(app.id, isDone ? app.code : 0)
  }

  /** Returns the team's role, unless only an administrator may deploy the stack. */
  async sufficientRole(): Promise<string> {
    await this.skein('deploy --dry-run', this.dir)
    return this.#hasNeededHost ? 'admin' : this.stack
  }

  /** Runs a command that should make `apps` the stack's current revision. */
  async apply(
    episode: Episode,
    apps: readonly App[],
    command: () => Promise<Pick<RunResult, 'code'>>,
  ): Promise<boolean> {
    const last = this.revisions.at(-1)
    for (const app of apps) {
      const old = this.live.find(({ id }) => id === app.id)
      if (JSON.stringify(old) !== JSON.stringify(app)) episode.changed.add(app.id)
      if (old?.name !== app.name) episode.removed.add(app.id)
    }
    if ((await command()).code !== 0) return false
    this.live = apps
    const [newest] = (await this.#site.query(`stack history ${this.stack}`)) ?? []
    if (!newest) return true
    const number = Number(newest['Revision'])
    if (number !== last?.number) this.revisions.push({ number, apps })
    else
      for (const [at, app] of apps.entries())
        if (versionOf(app) !== versionOf(last.apps[at] ?? app)) episode.unrecorded.add(app.id)
    return true
  }

  #unbuilt(apps: readonly App[], image: App['image']): readonly App[] {
    return apps.filter(
      app => app.program === 'web' && app.image === image && this.#built.get(app.id) !== app.code,
    )
  }

  async #createProject(apps: readonly App[], paths: readonly string[]): Promise<void> {
    const lines = [
      `git init -q --bare ~/${this.stack}.git`,
      this.#isGit ? `git clone -q ~/${this.stack}.git ${this.dir}` : `mkdir -p ${this.dir}`,
      `cd ${this.dir} && mkdir -p ${[...new Set(paths.map(dirname))].join(' ')}`,
      ...apps
        .filter(app => app.config === 'site')
        .map(({ id }) => `for n in $(seq ${SITE_PAGES}); do echo $n > ${id}-config/$n.html; done`),
    ]
    await this.#site.run(this.#site.laptop, lines.join('\n'))
  }

  async #deployFrom(from: Origin, command: string): Promise<RunResult> {
    if (from === 'laptop') return this.skein(command, this.dir)
    const dir = `${from === 'node' ? '/srv' : '/home/bob'}/${this.stack}`
    const fetch = this.#isGit
      ? `if [ -d ${dir}/.git ]; then git -C ${dir} pull -q; else git clone -q ~/${this.stack}.git ${dir}; fi`
      : `mkdir -p ${dir} && git -C ~/${this.stack}.git -c tar.umask=022 archive main | tar -xC ${dir}`
    if (from === 'node')
      return this.#site.attempt(this.#site.manager, `${fetch}\ncd ${dir} && skein ${command}`)
    await this.#site.run(this.#site.laptop, `rm -rf ${dir}\n${fetch}\nchown -R 1001:1001 ${dir}`)
    return this.skein(command, dir)
  }

  /** Uses the team's role. If the stack has host paths, an administrator repeats the command. */
  async #remote(command: (url: string, token: string) => string): Promise<RunResult> {
    const { laptop, manager } = this.#site
    const as = (role: string): Promise<RunResult> =>
      this.#site.attempt(laptop, command(`https://${manager.address}:2443`, `$(<~/${role}.token)`))
    const result = await as(this.stack)
    if (result.code === 0 || !needsHost(result.stderr + result.stdout)) return result
    this.#hasNeededHost = true
    return as('admin')
  }
}

export const needsHost = (error: string): boolean => /permission denied.*\\?"host\\?"/.test(error)

const versionOf = (app: App): string =>
  [app.code, app.environment, hasProjectFiles(app) && app.settings].join()

const quote = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`
