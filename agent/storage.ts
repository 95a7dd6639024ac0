// Stores the tasks and endpoint tables that a restarted daemon needs in order to adopt its
// containers and serve DNS before it reaches a manager. Secrets and configs are never written to
// disk.
import { crc32 } from 'node:zlib'
import { codec, make } from '../proto/codec.ts'
import {
  type EndpointChange,
  type NetworkTable,
  type NodePeer,
  type Task,
  v1,
  type VolumeLease,
} from '../proto/index.ts'
import { decodeUtf8 } from '../runtime/decode.ts'
import { messageOf } from '../runtime/errors.ts'
import type { Fs } from '../runtime/fs.ts'
import type { Log } from '../runtime/log.ts'
import { decodeSavedTask, encodeSavedTask } from './upgrade/sealed-tasks.ts'

const MAGIC = 0x534b4e31 // The file signature: "SKN1" in ASCII.
const HEADER_BYTES = 8

const assignments = codec(v1.Assignments)
const nodes = codec(v1.Node)

/**
 * The state of a lease that the managers have not renewed: an operator's override, or the time
 * (Unix milliseconds) at which the unconfirmed lease began.
 */
export type StoredLease = 'overridden' | number | undefined

export interface StoredNetworks {
  readonly networks: readonly NetworkTable[]
  readonly peers: readonly NodePeer[]
}

/** The endpoints that have left or joined load balancing since the tables were saved. */
export interface StoredTableChanges {
  readonly withdrawn: readonly string[]
  readonly offered: readonly EndpointChange[]
}

/**
 * Stores the agent's assignments in one file per task and one file for all networks. Each file
 * contains a magic number, a CRC-32 and a protobuf message.
 */
export class Storage {
  readonly #fs: Fs
  readonly #log: Log
  readonly #dir: string

  constructor(deps: { readonly fs: Fs; readonly log: Log; readonly dir: string }) {
    this.#fs = deps.fs
    this.#log = deps.log
    this.#dir = deps.dir
  }

  /**
   * Loads all tasks whose files are intact. A corrupt file is logged and left in place until the
   * next write replaces it.
   */
  async loadTasks(): Promise<readonly Task[]> {
    const names = await this.#fs.list(`${this.#dir}/tasks`)
    const loaded: Task[] = []
    for (const name of names) {
      if (name.endsWith('.tmp')) continue
      const task = await this.#load(`${this.#dir}/tasks/${name}`, decodeSavedTask)
      if (task && task.id === name) loaded.push(task)
      else if (task)
        this.#log.error('ignoring task file whose name does not match its task ID', {
          file: name,
          task: task.id,
        })
    }
    return loaded
  }

  async saveTask(task: Task): Promise<void> {
    await this.#fs.write(this.#taskPath(task.id), seal(encodeSavedTask(task)))
  }

  async removeTask(id: string): Promise<void> {
    await this.#fs.remove(this.#taskPath(id))
  }

  async loadNetworks(): Promise<StoredNetworks> {
    const stored = await this.#load(`${this.#dir}/networks`, bytes => assignments.decode(bytes))
    return stored ?? { networks: [], peers: [] }
  }

  async saveNetworks(stored: StoredNetworks): Promise<void> {
    const message = make(v1.Assignments, { complete: true })
    const bytes = assignments.encode({ ...message, ...stored })
    await this.#fs.write(`${this.#dir}/networks`, seal(bytes))
  }

  async loadTableChanges(): Promise<StoredTableChanges> {
    const stored = await this.#load(`${this.#dir}/left`, bytes => assignments.decode(bytes))
    return { withdrawn: stored?.removedTasks ?? [], offered: stored?.endpoints ?? [] }
  }

  async saveTableChanges({ withdrawn, offered }: StoredTableChanges): Promise<void> {
    const message = { ...make(v1.Assignments, { removedTasks: withdrawn }), endpoints: offered }
    await this.#fs.write(`${this.#dir}/left`, seal(assignments.encode(message)))
  }

  async loadVolumeLeases(): Promise<readonly VolumeLease[]> {
    const stored = await this.#load(`${this.#dir}/volume-leases`, bytes => nodes.decode(bytes))
    return stored?.volumeLeases ?? []
  }

  async saveVolumeLeases(volumeLeases: readonly VolumeLease[]): Promise<void> {
    const message = make(v1.Node, { volumeLeases })
    await this.#fs.write(`${this.#dir}/volume-leases`, seal(nodes.encode(message)))
  }

  loadLease(): Promise<StoredLease> {
    return this.#load(`${this.#dir}/lease`, bytes => {
      const text = decodeUtf8(bytes)
      return text === 'overridden' ? text : Number(text)
    })
  }

  async saveLease(lease: StoredLease): Promise<void> {
    const path = `${this.#dir}/lease`
    if (lease === undefined) await this.#fs.remove(path)
    else await this.#fs.write(path, seal(new TextEncoder().encode(String(lease))))
  }

  #taskPath(id: string): string {
    return `${this.#dir}/tasks/${id}`
  }

  async #load<T>(path: string, decode: (bytes: Uint8Array) => T): Promise<T | undefined> {
    try {
      const bytes = await this.#fs.read(path)
      return bytes && decode(unseal(bytes))
    } catch (error) {
      this.#log.error('ignoring corrupt state file', { file: path, error: messageOf(error) })
      return undefined
    }
  }
}

function seal(payload: Uint8Array): Uint8Array {
  const file = Buffer.allocUnsafe(HEADER_BYTES + payload.length)
  file.writeUInt32BE(MAGIC, 0)
  file.writeUInt32BE(crc32(payload), 4)
  file.set(payload, HEADER_BYTES)
  return file
}

function unseal(file: Uint8Array): Uint8Array {
  if (file.length < HEADER_BYTES) throw new Error(`file is truncated (${file.length} bytes)`)
  const header = new DataView(file.buffer, file.byteOffset, file.byteLength)
  if (header.getUint32(0) !== MAGIC) throw new Error('unknown format')
  const payload = file.subarray(HEADER_BYTES)
  if (header.getUint32(4) !== crc32(payload)) throw new Error('checksum mismatch')
  return payload
}
