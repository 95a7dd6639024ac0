// A cluster in one process, in virtual time. The CLI, the control API and the leader's loops are
// the real code. Agents, engines and the registry are simulated, and nothing opens a socket.
// @see docs/contributing/histories.md
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Api } from '../../cli/connection.ts'
import { make } from '../../proto/codec.ts'
import { type DeployStackResponse, NodeRole, v1 } from '../../proto/index.ts'
import { SECOND, World } from '../manager/world.ts'
import { simulatedApi } from './api.ts'
import type { Attempt } from '../../cli/context.ts'
import { type CommandResult, type ShowProgram, runCli } from './client.ts'
import { writeFile } from './corpus.ts'
import { Disk } from './disk.ts'
import { type NodeOptions, SimulatedNode } from './node.ts'
import { VirtualTime } from './virtual-time.ts'

export const STACK = 'app'

export interface ClusterOptions {
  /** Whether the client runs on another machine instead of n1. */
  readonly isRemote?: boolean
  /** The nodes n1, n2 and so on. The default is three managers. */
  readonly nodes?: readonly NodeOptions[]
  /** Where to create `root`. The default is usually /tmp, where no task waits for missing data. */
  readonly parentDirectory?: string
}

export class SimulatedCluster extends World {
  /** A real, temporary directory of the client's machine. Output shows it as `/srv`. */
  readonly root: string
  readonly project: string
  readonly clientDisk: Disk
  readonly nodes: readonly SimulatedNode[]
  readonly api: Api
  /** The responses to the deploys that the managers have accepted, oldest first. */
  readonly accepted: DeployStackResponse[] = []
  /** The same for dry runs. */
  readonly previewed: DeployStackResponse[] = []
  /** Aborting this signal is the user's Ctrl-C. */
  interrupt: AbortSignal = new AbortController().signal
  /** If set, calls have only the permissions of this credential. Watches are not affected. */
  credentialId = ''
  /** Simulates the programs on the client. By default, none is installed. */
  showProgram: ShowProgram | undefined
  /** Set to run commands as a Git link does. */
  attempt: Attempt | undefined
  /** Answers the CLI's prompts. By default, the client has no terminal. */
  ask: (() => Promise<string>) | undefined
  readonly #time = new VirtualTime(this.clock)

  static async start(options: ClusterOptions = {}): Promise<SimulatedCluster> {
    const { isRemote = false, nodes = [{}, {}, {}], parentDirectory = tmpdir() } = options
    const cluster = new SimulatedCluster(isRemote, nodes, parentDirectory)
    await cluster.start(cluster.nodes.map(({ id }) => id))
    await cluster.store.update(tx => {
      for (const [index, { isWorker, labels = {} }] of nodes.entries()) {
        const node = tx.resolve('node', `n${index + 1}`)
        const role = isWorker ? NodeRole.WORKER : NodeRole.MANAGER
        const annotations = { name: node.id, labels }
        const spec = make(v1.NodeSpec, { ...node.spec, annotations, role })
        tx.update('node', { ...node, role, spec })
      }
    })
    await cluster.run(SECOND)
    return cluster
  }

  private constructor(isRemote: boolean, nodes: readonly NodeOptions[], parentDirectory: string) {
    super()
    this.root = realpathSync(mkdtempSync(join(parentDirectory, 'skein-cluster-')))
    this.project = join(this.root, STACK)
    this.clientDisk = new Disk(this.root)
    this.nodes = nodes.map((options, index) => {
      const disk = index === 0 && !isRemote ? this.clientDisk : new Disk()
      return new SimulatedNode(this, `n${index + 1}`, disk, options)
    })
    for (const node of this.nodes) this.agents.set(node.id, node)
    const onDeployed = (response: DeployStackResponse, isDryRun: boolean): void =>
      void (isDryRun ? this.previewed : this.accepted).push(response)
    const credentialId = (): string => this.credentialId
    this.api = simulatedApi(this, this.#time, { isRemote, credentialId, onDeployed })
  }

  /** Writes files, by their names in the project directory. */
  write(files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) writeFile(join(this.project, name), text)
  }

  /** Runs a command. Files must be given by absolute paths below `root`. */
  async skein(...argv: readonly string[]): Promise<CommandResult> {
    const { clientDisk: disk, api, interrupt, showProgram, ask, attempt } = this
    const machine = {
      disk,
      api,
      interrupt,
      showProgram,
      ask,
      attempt,
      clock: this.#time.clientClock(),
    }
    const { exit, output } = await this.#time.during(runCli(argv, machine))
    return { exit, output: output.replaceAll(this.root, '/srv') }
  }

  /** Writes the files, and runs `skein deploy --verbose` for the project's compose.yml. */
  deploy(
    files: Readonly<Record<string, string>>,
    ...flags: readonly string[]
  ): Promise<CommandResult> {
    this.write(files)
    const file = join(this.project, 'compose.yml')
    return this.skein('deploy', '--verbose', '--name', STACK, '-f', file, ...flags)
  }

  /** Runs a client of `api`. No time passes while it loads modules or reads files. */
  asClient<T>(work: Promise<T>): Promise<T> {
    return this.#time.during(work)
  }

  /** Lets time pass until `work`, such as a call of `api`, has ended. */
  during<T>(work: Promise<T>): Promise<T> {
    return this.#time.during(this.#time.waitFor(work))
  }

  override connect(id: string): ReturnType<World['connect']> {
    this.agent(id).connect()
    return this.agent(id)
  }

  override run(ms: number): Promise<void> {
    return this.#time.run(ms)
  }

  /** Stops the cluster for good, and removes its files. */
  async close(): Promise<void> {
    await this.during(this.stop())
    rmSync(this.root, { recursive: true, force: true })
  }
}

/** Starts a cluster, and closes it when the test ends. */
export async function aCluster(t: Test, options?: ClusterOptions): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start(options)
  t.teardown(() => cluster.close())
  return cluster
}
