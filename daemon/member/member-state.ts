import { join } from 'node:path'
import { aesSealer, type DataKeys, keyIdOf, pruned, rotated, type Sealer } from 'raft-ts/storage'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { unwrapKeys, wrapKeys } from '../../manager/state/wrapped-keys.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import { newMemberId, type Random } from '../../runtime/random.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'

/**
 * The state that a manager stores outside its Raft log: its Raft ID and the keys that encrypt the
 * log.
 */
export interface MemberState {
  readonly raftId: number
  /** The key that encrypts new data. */
  readonly dataKey: Uint8Array
  /** Previous keys, which are still needed to decrypt older data. */
  readonly formerKeys: readonly Uint8Array[]
  /**
   * The key that encrypts the node's private key while autolock is enabled
   * (agent/identity/identity.ts).
   */
  readonly identityKey?: Uint8Array
}

/** Location and encryption settings of the member state file. */
export interface MemberFile {
  readonly fs: Fs
  readonly dataDir: string
  readonly random: Random
  /**
   * The 32-byte key-encrypting key (KEK) that wraps the stored data keys. Without it they are
   * stored unencrypted.
   */
  readonly kek?: Uint8Array | undefined
}

const DATA_KEY_BYTES = 32

/** Returns the manager's data directory. */
export const managerDir = (dataDir: string): string => join(dataDir, 'manager')

/** Returns the directory that contains the Raft log and its snapshots. */
export const raftDir = (dataDir: string): string => join(managerDir(dataDir), 'raft')

const file = (dataDir: string): string => join(managerDir(dataDir), 'member.json')

/**
 * Reads this node's Raft member state, or creates it if it does not exist.
 * @throws StatusError DataLoss if the file is corrupt, FailedPrecondition if its keys are locked
 * and `kek` does not unlock them
 */
export async function memberState(
  fs: Fs,
  dataDir: string,
  random: Random,
  kek?: Uint8Array,
): Promise<MemberState> {
  const memberFile = { fs, dataDir, random, kek }
  const known = await existingMember(memberFile)
  if (known) return known
  const raftId = newMemberId(random)
  const state = { raftId, dataKey: random.bytes(DATA_KEY_BYTES), formerKeys: [] }
  await writeMember(memberFile, state)
  return state
}

/**
 * Reads this node's Raft member state. Returns undefined if it does not exist.
 * @throws StatusError in the same cases as memberState()
 */
export async function existingMember(memberFile: MemberFile): Promise<MemberState | undefined> {
  const path = file(memberFile.dataDir)
  const bytes = await memberFile.fs.read(path)
  if (!bytes) return undefined
  const stored = parsed(bytes, path)
  const { kek, random } = memberFile
  if (stored.lockedWith !== undefined && kek === undefined)
    throw new StatusError(
      'FailedPrecondition',
      `${path}: the manager's data keys are locked and cannot be read without the unlock key`,
    )
  const opened = (keys: DataKeys): DataKeys =>
    stored.lockedWith === undefined || kek === undefined ? keys : unwrapKeys(keys, kek, random)
  const keys = opened({ current: stored.dataKey, former: stored.formerKeys })
  const { identityKey } = stored
  const own = identityKey && opened({ current: identityKey, former: [] }).current
  return withKeys(stored.raftId, keys, own, path)
}

/**
 * Whether this node is a manager whose keys are wrapped with a key-encrypting key.
 * @throws StatusError DataLoss
 */
export async function isMemberLocked(
  memberFile: Pick<MemberFile, 'fs' | 'dataDir'>,
): Promise<boolean> {
  const path = file(memberFile.dataDir)
  const bytes = await memberFile.fs.read(path)
  return bytes !== undefined && parsed(bytes, path).lockedWith !== undefined
}

/**
 * Writes the member state to disk. If a key-encrypting key is given, the member's keys are
 * encrypted with it. Call this again to set, replace or remove the key-encrypting key.
 */
export async function writeMember(memberFile: MemberFile, state: MemberState): Promise<void> {
  const { fs, dataDir, random, kek } = memberFile
  const closed = (keys: DataKeys): DataKeys => (kek ? wrapKeys(keys, kek, random) : keys)
  const { current, former } = closed({ current: state.dataKey, former: state.formerKeys })
  const { identityKey } = state
  const own = identityKey && closed({ current: identityKey, former: [] }).current
  const text = JSON.stringify({
    raftId: state.raftId,
    ...(kek && { lockedWith: keyIdOf(kek) }),
    dataKey: base64(current),
    formerKeys: former.map(base64),
    ...(own && { identityKey: base64(own) }),
  })
  await fs.write(file(dataDir), text)
}

/**
 * Manages the data keys of a running Raft member. The keys encrypt the Raft log and can be rotated
 * without a restart. Key changes must not run concurrently.
 */
export class MemberKeys {
  readonly sealer: Sealer
  #memberFile: MemberFile
  #state: MemberState

  constructor(memberFile: MemberFile, state: MemberState) {
    this.#memberFile = memberFile
    this.#state = state
    this.sealer = aesSealer(state.dataKey, memberFile.random, state.formerKeys)
  }

  /**
   * The key that encrypts the node's private key on disk, or undefined while autolock is disabled.
   */
  get identityKey(): Uint8Array | undefined {
    return this.#memberFile.kek && this.#state.identityKey
  }

  /**
   * Whether the keys on disk are wrapped with `kek`. Pass undefined to check that they are not
   * wrapped.
   */
  isLockedWith(kek: Uint8Array | undefined): boolean {
    const own = this.#memberFile.kek
    return own && kek ? keyIdOf(own) === keyIdOf(kek) : own === kek
  }

  /**
   * Sets, replaces or removes the key that encrypts the member's keys on disk. Any keys that were
   * stored unencrypted are rotated, so that an old copy of them cannot decrypt new data.
   */
  async lockWith(kek: Uint8Array | undefined): Promise<void> {
    const { random, kek: before, ...memberFile } = this.#memberFile
    this.#memberFile = { ...memberFile, random, kek }
    if (before === undefined && kek !== undefined) {
      const { dataKey: current, formerKeys: former } = this.#state
      const identityKey = random.bytes(DATA_KEY_BYTES)
      return this.#change(rotated({ current, former }, random), identityKey)
    }
    const { identityKey, ...state } = this.#state
    this.#state = kek && identityKey ? { ...state, identityKey } : state
    await writeMember(this.#memberFile, this.#state)
  }

  /**
   * Removes old data keys that neither the Raft log nor the snapshot still needs.
   * @param inUse the result of RaftMember.keysInUse()
   */
  async pruneUnused(inUse: ReadonlySet<string>): Promise<void> {
    const { dataKey: current, formerKeys: former } = this.#state
    const keys = pruned({ current, former }, inUse)
    if (keys.former.length < former.length) await this.#change(keys)
  }

  async #change(keys: DataKeys, identityKey = this.#state.identityKey): Promise<void> {
    const { raftId } = this.#state
    const state = {
      raftId,
      dataKey: keys.current,
      formerKeys: keys.former,
      ...(identityKey && { identityKey }),
    }
    await writeMember(this.#memberFile, state)
    this.#state = state
    this.sealer.use(keys)
  }
}

/** Removes the Raft log and this node's Raft ID and keys. */
export function removeMemberState(fs: Fs, dataDir: string): Promise<void> {
  return fs.remove(managerDir(dataDir))
}

interface StoredMemberState extends MemberState {
  readonly lockedWith: string | undefined
}

function parsed(bytes: Uint8Array, path: string): StoredMemberState {
  const stored = asObject(tryParseJson(decodeUtf8(bytes)))
  const { raftId, lockedWith, dataKey, formerKeys = [], identityKey } = stored
  const isId = Number.isSafeInteger(raftId) && Number(raftId) > 0
  const isLock = lockedWith === undefined || typeof lockedWith === 'string'
  if (!isId || !isLock || !Array.isArray(formerKeys)) throw corruptFileError(path)
  return {
    raftId: Number(raftId),
    lockedWith,
    dataKey: fromBase64(dataKey),
    formerKeys: formerKeys.map(fromBase64),
    ...(identityKey !== undefined && { identityKey: fromBase64(identityKey) }),
  }
}

function withKeys(
  raftId: number,
  { current, former }: DataKeys,
  identityKey: Uint8Array | undefined,
  path: string,
): MemberState {
  const keys = [current, ...former, ...(identityKey ? [identityKey] : [])]
  if (keys.some(key => key.length !== DATA_KEY_BYTES)) throw corruptFileError(path)
  return { raftId, dataKey: current, formerKeys: former, ...(identityKey && { identityKey }) }
}

function corruptFileError(path: string): StatusError {
  return new StatusError(
    'DataLoss',
    `${path} is corrupt, and the manager's Raft log cannot be read without it; restore the file from a backup, or demote and remove this node on another manager, run "skein swarm leave --force" on this node, and join again`,
  )
}

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')
const fromBase64 = (text: unknown): Uint8Array => Buffer.from(String(text), 'base64')
