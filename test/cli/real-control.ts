// Runs the CLI against the real control API with an in-memory store, so that requests and their
// effects are tested together. Tests must create tasks themselves.
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { ServerCredentials } from '@grpc/grpc-js'
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { connect } from '../../cli/connection.ts'
import { type CliDeps, run } from '../../cli/run.ts'
import { addService, createRpcServer } from '../../daemon/api/rpc/server.ts'
import type { LeaderDeps } from '../../manager/controller/loop.ts'
import type { Caller, HandlersOf } from '../../proto/service.ts'
import { systemClock } from '../../runtime/clock.ts'
import { silentLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'
import { shortName } from '../../services/spec/image.ts'
import { bench, type Bench } from '../manager/api/fixture.ts'
import type { FoundPath } from '../../services/compose/stack.ts'
import { captured } from './captured.ts'

export interface Result {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

export interface RealControl extends Bench {
  readonly skein: (...argv: string[]) => Promise<Result>
  readonly files: Map<string, string>
  /** External commands that the CLI ran in the foreground. */
  readonly shown: string[]
  /** Serves a Docker API that has the built images. Returns their IDs by name, for changing. */
  readonly serveBuilder: () => Promise<Map<string, string>>
  /** Standard input of the next command. */
  readonly stdin: { text: string }
  /** Aborting this controller simulates Ctrl-C for the current command and all later commands. */
  readonly interrupt: AbortController
  /** Dependencies for any control loops that the test runs alongside the CLI. */
  readonly deps: LeaderDeps
}

/** Looks up a path in the fake file system. A directory exists if it contains a file. */
function foundIn(files: ReadonlyMap<string, string>, path: string): FoundPath | undefined {
  const text = files.get(path)
  if (text !== undefined)
    return { kind: 'file', sizeBytes: Buffer.byteLength(text), mode: 0o644, uid: 0, gid: 0 }
  const below = [...files.keys()].filter(name => name.startsWith(`${path}/`))
  const names = new Set(below.map(name => name.slice(path.length + 1).split('/')[0] ?? ''))
  return names.size === 0 ? undefined : { kind: 'folder', names: [...names] }
}

const LOCAL: Caller = { nodeId: 'm1', role: 'local', address: 'local' }

/** Serves the handlers until the test ends, and returns the path of the socket. */
export async function serveControl(
  t: Test,
  control: Bench['control'],
  local: Partial<HandlersOf<'Local'>>,
): Promise<string> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-cli-'))
  t.teardown(() => rmSync(dir, { recursive: true }))
  const path = join(dir, 's')
  const server = createRpcServer()
  const rpc = {
    log: silentLog,
    registry: new Registry(),
    clock: systemClock,
    identify: () => LOCAL,
  }
  addService(server, 'Control', control, rpc)
  addService(server, 'Local', local as HandlersOf<'Local'>, rpc)
  await new Promise<void>((resolve, reject) => {
    server.bindAsync(`unix:${path}`, ServerCredentials.createInsecure(), error =>
      error ? reject(error) : resolve(),
    )
  })
  t.teardown(() => server.forceShutdown())
  return path
}

/** @param local the handlers of the Local gRPC service that the test needs */
export async function realControl(
  t: Test,
  local: Partial<HandlersOf<'Local'>> = {},
  control: Parameters<typeof bench>[0] = {},
  cli: Partial<CliDeps> = {},
): Promise<RealControl> {
  const made = await bench(control)
  const path = await serveControl(t, made.control, local)
  const random = seededRandom(1)
  const files = new Map<string, string>()
  const stdin = { text: '' }
  const shown: string[] = []
  const images = new Map<string, string>()
  const read = (file: string) => Buffer.from(file === '-' ? stdin.text : (files.get(file) ?? ''))
  const interrupt = new AbortController()
  const skein = async (...argv: string[]): Promise<Result> => {
    const { out, sink } = captured()
    const code = await run(['-H', `unix://${path}`, ...argv], {
      stdout: sink('stdout'),
      stderr: sink('stderr'),
      env: { HOME: '/root' },
      clock: systemClock,
      random,
      interrupt: interrupt.signal,
      version: '9.9.9',
      programDir: '',
      readFile: async file => read(file),
      readFileSync: read,
      findPath: path => foundIn(files, path),
      stdio: process,
      writePrivateFile: async () => undefined,
      runProgram: async () => '',
      showProgram: async (name, args) => {
        const flag = args.find(each => each.startsWith('--metadata-file='))
        shown.push([name, ...args.filter(each => each !== flag)].join(' '))
        if (!flag) return
        const id = `sha256:${String(shown.length).padStart(64, '0')}`
        for (const tag of args.filter((_, i) => args[i - 1] === '--tag'))
          images.set(shortName(tag), id)
        writeFileSync(flag.replace(/^.*?=/, ''), JSON.stringify({ 'containerimage.digest': id }))
      },
      ask: async () => undefined,
      connect: host => connect(host, { clock: systemClock, random, interrupt: interrupt.signal }),
      ...cli,
    })
    return { code, ...out }
  }
  const deps = {
    store: made.store,
    clock: systemClock,
    random,
    log: silentLog,
    registry: new Registry(),
    isReachable: async () => false,
  }
  const serveBuilder = async (): Promise<Map<string, string>> => {
    const server = createServer(({ url = '' }, response) => {
      const { pathname, searchParams: query } = new URL(url, 'http://engine')
      const [, tagged] = /^.*\/images\/(.*)\/tag$/.exec(pathname) ?? []
      if (tagged) {
        images.set(`${query.get('repo')}:${query.get('tag')}`, tagged)
        return void response.writeHead(201).end()
      }
      const Id = images.get(shortName(/images\/(.*)\/json/.exec(url)?.[1] ?? ''))
      response.writeHead(Id ? 200 : 404).end(JSON.stringify({ Id }))
    })
    await once(server.listen(join(dirname(path), 'skein.sock')), 'listening')
    t.teardown(() => server.close().closeAllConnections())
    return images
  }
  return { ...made, serveBuilder, skein, files, shown, stdin, interrupt, deps }
}
