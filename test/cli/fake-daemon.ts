// A fake daemon socket backed by a simulated cluster. Each test controls how the tasks behave.
import * as grpc from '@grpc/grpc-js'
import { serviceDefinition } from '../../proto/grpc.ts'
import type { HandlersOf, ResponseStream } from '../../proto/service.ts'
import {
  ActionKind,
  type CheckNetworksResponse,
  type Config,
  type ExplainNameResponse,
  type ExplainPathResponse,
  type Network,
  type Node,
  type ReadAccessLogRequest,
  type Service,
  type ServiceSpec,
  type Task,
  v1,
} from '../../proto/index.ts'
import { type InitOf, make } from '../../proto/codec.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import { StatusError, grpcCode } from '../../runtime/errors.ts'
import { aNode } from './builders.ts'
import type { UploadChunk } from '../../cli/upload.ts'

/** The handlers of a gRPC service, with the signatures that grpc-js expects. */
type GrpcHandlers<H> = {
  [M in keyof H]: H[M] extends (request: infer Q, caller: never) => Promise<infer R>
    ? grpc.handleUnaryCall<Q, R>
    : H[M] extends (stream: Duplex<infer Q, infer R>, caller: never) => void
      ? grpc.handleBidiStreamingCall<Q, R>
      : H[M] extends (request: infer Q, outlet: ResponseStream<infer R>, caller: never) => void
        ? grpc.handleServerStreamingCall<Q, R>
        : never
}
type Control = GrpcHandlers<HandlersOf<'Control'>>
type Logs = GrpcHandlers<HandlersOf<'Logs'>>
type Local = GrpcHandlers<HandlersOf<'Local'>>
type Watcher = grpc.ServerWritableStream<unknown, object>

export class FakeDaemon {
  readonly nodes: Node[] = [aNode('n1'), aNode('n2')]
  readonly services = new Map<string, Service>()
  readonly tasks = new Map<string, Task>()
  readonly networks: Network[] = []
  readonly configs: Config[] = []
  readonly calls: string[] = []
  /** Errors to respond with, by method name. */
  readonly failing = new Map<string, StatusError>()
  localInfo: InitOf<typeof v1.LocalInfoResponse> = { state: 'inactive' }
  /** The network check results returned by each node. */
  reports: CheckNetworksResponse['nodes'] = []
  named: ExplainNameResponse | undefined
  /**
   * The explanation returned for every task. If undefined, the daemon reports that tasks are
   * waiting for a GPU node.
   */
  explained: InitOf<typeof v1.Explanation> | undefined
  traced: ExplainPathResponse | undefined
  traffic: InitOf<typeof v1.GetRouteTrafficResponse> = {}
  /** The messages of an access log stream, and whether it then fails with Unavailable. */
  accessLog: (request: ReadAccessLogRequest) => {
    readonly messages: readonly InitOf<typeof v1.AccessLogMessage>[]
    readonly isBroken?: boolean
  } = () => ({ messages: [] })
  /** The chunks of a backup. */
  backup: readonly Uint8Array[] = []
  /**
   * The result that a recovery request returns. If undefined, the request fails because the cluster
   * has a leader.
   */
  recovery: object | undefined
  /** Number of listServices calls that fail with Unavailable before one succeeds. */
  unavailable = 0
  /** Called after a service is written, to create the tasks that a manager would create. */
  onWrite: (service: Service, daemon: FakeDaemon) => void = () => undefined
  readonly #server = new grpc.Server()
  readonly #watchers = new Set<Watcher>()
  #version = 10

  async listen(path: string): Promise<void> {
    this.#server.addService(serviceDefinition(v1.Control, v1), this.#control() as never)
    this.#server.addService(serviceDefinition(v1.Logs, v1), this.#logs() as never)
    this.#server.addService(serviceDefinition(v1.Local, v1), this.#local() as never)
    await new Promise<void>((resolve, reject) => {
      const credentials = grpc.ServerCredentials.createInsecure()
      this.#server.bindAsync(`unix:${path}`, credentials, error =>
        error ? reject(error) : resolve(),
      )
    })
  }

  close(): void {
    this.#server.forceShutdown()
  }

  /** Closes all watch streams, as a leader change does. */
  dropWatches(): void {
    for (const watcher of this.#watchers) {
      watcher.emit('error', { code: grpc.status.UNAVAILABLE, details: 'leader changed' })
    }
    this.#watchers.clear()
  }

  putTask(task: Task): void {
    const stored = { ...task, meta: { ...meta(task.meta), version: ++this.#version } }
    this.tasks.set(task.id, stored)
    this.#publish({ kind: ActionKind.UPDATE, task: stored })
  }

  putService(service: Service, isNewSpec: boolean): Service {
    const version = ++this.#version
    const before = meta(service.meta)
    const stored = {
      ...service,
      meta: { ...before, version, specVersion: isNewSpec ? version : before.specVersion },
    }
    this.services.set(service.id, stored)
    this.#publish({ kind: ActionKind.UPDATE, service: stored })
    return stored
  }

  #publish(event: object): void {
    for (const watcher of this.#watchers) watcher.write({ version: this.#version, events: [event] })
  }

  #find(reference: string): Service {
    for (const service of this.services.values()) {
      if (service.id === reference || service.spec?.annotations?.name === reference) return service
    }
    throw new StatusError('NotFound', `service ${reference} not found`)
  }

  #control(): Partial<Control> {
    return {
      getCluster: this.#answer('getCluster', () => ({ cluster: null })),
      listNodes: this.#answer('listNodes', () => ({ nodes: this.nodes, self: 'n1' })),
      listProblems: this.#answer('listProblems', () => ({})),
      listServices: this.#answer('listServices', () => {
        if (this.unavailable-- > 0) throw new StatusError('Unavailable', 'no leader')
        return { services: [...this.services.values()] }
      }),
      getService: this.#answer('getService', ({ id }) => ({ service: this.#find(id) })),
      createService: this.#answer('createService', ({ spec }) => {
        const name = spec?.annotations?.name ?? ''
        if ([...this.services.values()].some(each => each.spec?.annotations?.name === name)) {
          throw new StatusError('AlreadyExists', `service ${name} already exists`)
        }
        return { service: this.#write(make(v1.Service, { id: `svc-${name}` }), spec), warnings: [] }
      }),
      updateService: this.#answer('updateService', ({ id, specVersion, spec, rollback }) => {
        const before = this.#find(id)
        if (specVersion !== 0 && specVersion !== before.meta?.specVersion) {
          throw new StatusError('Aborted', 'the service changed since')
        }
        const wanted = rollback ? before.previousSpec : spec
        return { service: this.#write({ ...before, previousSpec: before.spec }, wanted) }
      }),
      removeService: this.#answer('removeService', ({ id }) => {
        this.services.delete(this.#find(id).id)
        for (const task of this.tasks.values())
          if (task.serviceId === id) this.tasks.delete(task.id)
        return {}
      }),
      listTasks: this.#answer('listTasks', ({ serviceId, nodeId }) => ({
        tasks: [...this.tasks.values()].filter(
          task =>
            (serviceId === '' || task.serviceId === serviceId || task.serviceName === serviceId) &&
            (nodeId === '' || task.nodeId === nodeId),
        ),
      })),
      getContainer: this.#answer('getContainer', ({ id }) => {
        throw new StatusError('NotFound', `No such container: ${id}`)
      }),
      getTask: this.#answer('getTask', ({ id }) => {
        const task = this.tasks.get(id) ?? [...this.tasks.values()].find(t => t.id.startsWith(id))
        if (task === undefined) throw new StatusError('NotFound', `task ${id} not found`)
        return { task }
      }),
      explainTask: this.#answer('explainTask', () => ({
        explanation: this.explained ?? {
          summary: 'no suitable node (constraints not satisfied on 1 node)',
          nodes: [
            { hostname: 'host-n1', fits: false, failures: [{ reason: 'gpu label missing' }] },
          ],
          suggestions: [
            { command: 'skein node update --label-add gpu=true host-n1', wouldPlace: 2 },
          ],
        },
      })),
      checkNetworks: this.#answer('checkNetworks', () => ({ nodes: this.reports })),
      explainName: this.#answer('explainName', () => this.named ?? {}),
      explainPath: this.#answer('explainPath', () => this.traced ?? {}),
      getRouteTraffic: this.#answer('getRouteTraffic', () => this.traffic),
      readAccessLog: call => {
        const { messages, isBroken } = this.accessLog(call.request)
        for (const message of messages) call.write(message)
        if (isBroken) call.emit('error', { code: grpc.status.UNAVAILABLE, details: 'no leader' })
        else call.end()
      },
      listNetworks: this.#answer('listNetworks', () => ({ networks: this.networks })),
      listSecrets: this.#answer('listSecrets', () => ({ secrets: [] })),
      listConfigs: this.#answer('listConfigs', () => ({ configs: this.configs })),
      watch: call => {
        this.calls.push('watch')
        this.#watchers.add(call as Watcher)
        call.on('cancelled', () => this.#watchers.delete(call as Watcher))
        call.write({ version: this.#version, events: [] })
      },
    }
  }

  #logs(): Partial<Logs> {
    return {
      subscribe: call => {
        const entry = { taskId: 'task1x1', nodeId: 'n1', timeMs: 1_700_000_000_000, timeSubNs: 5 }
        call.write({ entries: [{ ...entry, data: Buffer.from('hello') }] })
        call.write({ entries: [{ ...entry, stderr: true, data: Buffer.from('oops') }] })
        call.write({ warning: 'web.5: node w3 is down, its lines are missing' })
        call.end()
      },
    }
  }

  #local(): Partial<Local> {
    return {
      info: this.#answer('info', () => ({ version: '0.1.0', ...this.localInfo })),
      join: this.#answer('join', () => ({})),
      init: this.#answer('init', ({ advertiseAddress }) => ({
        nodeId: 'n1',
        workerToken: 'SKNTKN-1-x-y',
        address: `${advertiseAddress}:2377`,
      })),
      backup: call => {
        this.calls.push(`backup${call.request.stale ? ' stale' : ''}`)
        for (const data of this.backup) call.write({ data })
        call.end()
      },
      restore: call => {
        const chunks: Uint8Array[] = []
        call.on('data', (chunk: UploadChunk) => {
          chunks.push(chunk.data)
          if (!chunk.last) return
          const size = Buffer.concat(chunks).length
          const target = chunk.advertiseAddress + (chunk.drill ? ' as a drill' : '')
          this.calls.push(`restore ${size} bytes in ${chunks.length} at ${target}`)
          if (size < 10) {
            call.emit('error', {
              code: grpc.status.DATA_LOSS,
              details: 'the backup file is truncated',
            })
            return
          }
          call.write({
            nodeId: 'n9',
            clusterId: 'c1',
            clusterName: 'harbour',
            address: '10.0.0.9:2377',
            index: 77,
            createdAtMs: Date.now() - 3_600_000,
            objects: { service: 2, secret: 1, node: 3, config: 0 },
          })
          call.end()
        })
      },
      recover: this.#answer('recover', ({ confirm, force }) => {
        this.calls.push(`recover${confirm ? ' confirm' : ''}${force ? ' force' : ''}`)
        if (this.recovery === undefined)
          throw new StatusError('FailedPrecondition', 'there is a leader: h2 follows h3')
        return { ...this.recovery, done: confirm }
      }),
    }
  }

  #write(service: Service, spec: ServiceSpec | null): Service {
    const stored = this.putService(
      { ...service, spec, endpoint: make(v1.Endpoint, { spec: spec?.endpoint ?? null }) },
      true,
    )
    this.onWrite(stored, this)
    return this.services.get(stored.id) ?? stored
  }

  #answer<Req, Res>(name: string, work: (request: Req) => Res): grpc.handleUnaryCall<Req, Res> {
    return (call, done) => {
      this.calls.push(name)
      try {
        const failure = this.failing.get(name)
        if (failure) throw failure
        done(null, work(call.request))
      } catch (error) {
        if (!(error instanceof StatusError)) throw error
        done({ code: grpcCode(error.code), details: error.message })
      }
    }
  }
}

function meta(before: Service['meta']): NonNullable<Service['meta']> {
  return before ?? { version: 0, specVersion: 0, createdAtMs: 0, updatedAtMs: 0 }
}
