// The machines of the scenario: three managers, a laptop with its own engine, and the outside host,
// which runs the registry and the clients. Every command that a user types is recorded.
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Host, Lab } from '../../lab/lab.ts'
import type { RunResult } from '../../lab/run.ts'
import { Cluster } from '../../support/cluster.ts'
import { pushBaseImages, startRegistry } from './images.ts'
import { NODES, STACKS } from './plan.ts'

const COMMAND_TIMEOUT_MS = 240_000
const PERMISSIONS = ['view', 'logs', 'deploy', 'exec', 'secrets']
const GIT_CONFIG = `[user]\nname = Ann\nemail = ann@shop.test
[init]\ndefaultBranch = main\n[safe]\ndirectory = *\n`

export class Site {
  readonly cluster: Cluster
  readonly laptop: Host
  readonly registry: string
  /** The commands that were run, with comments that show the steps and any errors. */
  readonly journal: string[] = []
  /** The names of the containers that a user has deleted on an engine, along with their logs. */
  readonly pruned = new Set<string>()
  /** The commands with their times and complete output. */
  readonly transcript: string[] = []
  /** The manager that users connect to. During a fault, they use one that is not affected. */
  manager: Host
  readonly #env: Record<string, string>

  private constructor(cluster: Cluster, registry: string) {
    this.cluster = cluster
    this.registry = registry
    this.laptop = cluster.lab.host('h4')
    this.manager = cluster.firstHost()
    const home = join(this.laptop.dir, 'user')
    mkdirSync(join(home, 'bin'), { recursive: true })
    symlinkSync(cluster.command()[0] ?? '', join(home, 'bin/skein'))
    writeFileSync(join(home, '.gitconfig'), GIT_CONFIG)
    const PATH = `${home}/bin:${this.laptop.env()['PATH']}`
    this.#env = { HOME: home, PATH, XDG_CONFIG_HOME: '', NO_COLOR: '1', NODE_OPTIONS: '' }
  }

  static async up(lab: Lab, postgresBin: string): Promise<Site> {
    const registry = await startRegistry(lab.client)
    await pushBaseImages(lab.host('h4'), registry, postgresBin)
    const site = new Site(
      await Cluster.up(lab, { members: NODES.length, encrypted: true }),
      registry,
    )
    await site.#createUsers()
    return site
  }

  get nodes(): readonly Host[] {
    return NODES.map(name => this.cluster.lab.host(name))
  }

  /** Runs a shell command as a user would, and records it. */
  async attempt(host: Host, script: string): Promise<RunResult> {
    const line = `${host === this.laptop ? 'laptop' : host.name}$ ${script}`
    this.journal.push(line)
    const started = new Date().toISOString()
    const result = await this.#exec(host, script)
    this.transcript.push(`${started} ${line}\n${result.stdout}${result.stderr}`)
    if (result.code !== 0) {
      const output = (result.stderr || result.stdout).trim()
      this.note(
        `exit code ${result.code}: ${/^Error: [^]{0,600}/m.exec(output)?.[0] ?? output.slice(-600)}`,
      )
    }
    return result
  }

  /** Like `attempt`. @returns the output @throws if the command fails */
  async run(host: Host, script: string): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(host, script)
    if (code !== 0) throw new Error(`${script} exited with ${code}: ${stderr}${stdout}`)
    return stdout.trim()
  }

  async pruneEngine(node: Host, ...flags: readonly string[]): Promise<void> {
    const before = await node.docker('ps', '--all', '--no-trunc', '--format', '{{.ID}} {{.Names}}')
    const deleted = await this.run(node, ['docker system prune', ...flags, '--force'].join(' '))
    for (const [, id = '', name = ''] of before.matchAll(/^(\w+) (.+)$/gm))
      if (deleted.includes(id)) this.pruned.add(name)
  }

  /**
   * Runs a read-only `skein` command on a manager, without recording it.
   * @returns the lines of its JSON output, or undefined if the command fails without output
   */
  async query<T = Record<string, string>>(command: string): Promise<T[] | undefined> {
    const { code, stdout } = await this.#exec(this.manager, `skein ${command} --format json`)
    const lines = stdout.split('\n').filter(line => line !== '')
    return code !== 0 && lines.length === 0 ? undefined : lines.map(line => JSON.parse(line) as T)
  }

  async sendAlertsTo(url: string): Promise<void> {
    const create = 'skein alert channel create ops --type webhook --allow-http --url-stdin'
    await this.run(this.manager, `echo ${url} | ${create}`)
  }

  /** Returns the journal's line for a command of the lab's CLI. */
  labCommand(command: string): string {
    return `lab$ npm run lab -- ${command} --name ${this.cluster.lab.name}`
  }

  note(text: string): void {
    this.journal.push(text.replaceAll(/^/gm, '# '))
    this.transcript.push(`${new Date().toISOString()} # ${text}`)
  }

  /** A command whose host loses power, or that never returns, is reported as a failed command. */
  #exec(host: Host, script: string): Promise<RunResult> {
    const options = { cwd: '/', env: this.#env, timeoutMs: COMMAND_TIMEOUT_MS }
    return host
      .exec(['bash', '-ec', script], options)
      .catch((error: Error) => ({ code: 124, stdout: '', stderr: error.message }))
  }

  async #createUsers(): Promise<void> {
    const permissions = PERMISSIONS.map(name => `--permission ${name}`).join(' ')
    for (const stack of STACKS)
      await this.run(this.manager, `skein role create ${permissions} --stack ${stack} ${stack}`)
    for (const role of [...STACKS, 'admin'])
      await this.run(this.manager, `skein token create --role ${role} ${role} > ~/${role}.token`)
    await this.run(this.manager, 'skein swarm ca > ~/ca.pem')
  }
}
