// Sends requests from another network namespace.
import { spawn } from 'node:child_process'
import { join } from 'node:path'

export interface PageVisit {
  readonly fromMs: number
  readonly toMs: number
  readonly body: string
  /** Why the request failed, or '' if it succeeded. */
  readonly error: string
}

export interface Visitor {
  /** Connects to `node`, or else to an address that the engine's DNS has for `name`. */
  get(destination: { name: string; port: number; node?: string }): Promise<PageVisit>
  stop(): void
}

/** @param enter returns the command line that runs a program in the namespace */
export function startVisitor(enter: (argv: readonly string[]) => readonly string[]): Visitor {
  const program = join(import.meta.dirname, 'client-process.mjs')
  const [file = '', ...args] = enter([process.execPath, program])
  const child = spawn(file, args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
  const waiting = new Map<number, (visit: PageVisit) => void>()
  let lastId = 0
  child.on('message', ({ id, ...visit }: PageVisit & { readonly id: number }) => {
    waiting.get(id)?.(visit)
    waiting.delete(id)
  })
  return {
    get: destination =>
      new Promise(resolve => {
        waiting.set(++lastId, resolve)
        child.send({ id: lastId, fromMs: Date.now(), ...destination })
      }),
    stop: () => child.disconnect(),
  }
}
