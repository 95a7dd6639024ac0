// Child processes for benchmarks. Each child is forked and handles one request at a time.
import { build } from 'esbuild'
import { type ChildProcess, fork } from 'node:child_process'
import { basename, join } from 'node:path'
import { OWN_TREE } from './checkout.ts'
import { type Launch, daemonLaunch } from './launcher.ts'

/**
 * Builds in progress, keyed by path. Processes of the same kind share a build, so that they do not
 * write the same file concurrently.
 */
const built = new Map<string, Promise<string>>()

/**
 * Bundles a script from this directory into plain JavaScript, in the same way as the product is
 * built.
 * @param name path relative to this directory
 * @param tree the source tree that provides the script
 */
export async function bundled(name: string, tree: string = OWN_TREE): Promise<string> {
  const outfile = join(tree, 'dist', 'bench', `${basename(name, '.ts')}.mjs`)
  await build({
    entryPoints: [join(tree, 'test/bench', name)],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    packages: 'external',
    alias: {
      'raft-ts': join(tree, 'packages/raft-ts/src/index.ts'),
      'raft-ts/storage': join(tree, 'packages/raft-ts/src/storage.ts'),
    },
    sourcemap: 'linked',
  })
  return outfile
}

export class Child {
  readonly #process: ChildProcess
  readonly #gone: Promise<never>

  private constructor(path: string, { execArgv, env, node = [process.execPath] }: Launch) {
    const [execPath, ...before] = node
    this.#process = fork(path, {
      execPath,
      execArgv: [...before, ...execArgv, ...process.execArgv.filter(isForAll)],
      env,
    })
    this.#gone = new Promise((_, reject) => {
      this.#process.once('exit', code => reject(new Error(`${path} ended with ${code}`)))
    })
    this.#gone.catch(() => undefined)
  }

  /**
   * Starts a script from this directory as a child process.
   * @param name path relative to this directory
   */
  static async start(
    name: string,
    launch: Launch = daemonLaunch(),
    tree: string = OWN_TREE,
  ): Promise<Child> {
    const key = join(tree, name)
    const outfile = built.get(key) ?? bundled(name, tree)
    built.set(key, outfile)
    return new Child(await outfile, launch)
  }

  /**
   * Sends a request and waits for the response.
   * @throws Error if the child reports an error or exits without responding
   */
  async ask<T>(question: object): Promise<T> {
    const answer = new Promise<{ error?: string; value: T }>(resolve => {
      this.#process.once('message', message => resolve(message as { value: T }))
    })
    this.#process.send(question)
    const { error, value } = await Promise.race([answer, this.#gone])
    if (error !== undefined) throw new Error(error)
    return value
  }

  get pid(): number {
    return this.#process.pid ?? Number.NaN
  }

  signal(name: NodeJS.Signals): void {
    this.#process.kill(name)
  }

  async end(): Promise<void> {
    this.#process.kill('SIGKILL')
    await this.#gone.catch(() => undefined)
  }
}

/**
 * Returns true if one of this process's Node options, such as a profiler option, should be passed
 * on to child processes. Options for running TypeScript are not passed on.
 */
function isForAll(option: string): boolean {
  return /^--(cpu-prof|heap-prof|max-|v8-pool)/.test(option)
}

/** Runs in the child process and handles each request from the parent with the given function. */
export function serveParent<Q>(answer: (question: Q) => Promise<unknown>): void {
  process.on('message', question => {
    answer(question as Q).then(
      value => process.send?.({ value }),
      (error: Error) => process.send?.({ error: error.stack ?? error.message }),
    )
  })
  process.on('disconnect', () => process.exit(0))
}
