import { join } from 'node:path'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'

/**
 * The node's address as reported to the cluster, and the addresses of the managers through which
 * the node joined.
 */
export interface StoredAddresses {
  readonly address: string
  /** IPv4 address used for container network traffic. */
  readonly dataPathAddress: string
  /** Set if the data-path address is behind NAT: the address on this host that it maps to. */
  readonly localAddress?: string
  readonly managers: readonly string[]
  /** Additional host:port on which this node's manager listens, if any. */
  readonly listen?: string
  /**
   * The interface that most recently had the source address. Unset until the address has been
   * found on an interface.
   */
  readonly device?: string
  /** The MAC address of that interface, on the machine that last held the node's identity. */
  readonly mac?: string
}

/** Returns the address on this host from which it sends container network traffic. */
export function sourceAddress(
  stored: Pick<StoredAddresses, 'dataPathAddress' | 'localAddress'>,
): string {
  return stored.localAddress ?? stored.dataPathAddress
}

const file = (dataDir: string): string => join(dataDir, 'place.json')

export function writeAddresses(fs: Fs, dataDir: string, stored: StoredAddresses): Promise<void> {
  return fs.write(file(dataDir), JSON.stringify(stored))
}

export function removeAddresses(fs: Fs, dataDir: string): Promise<void> {
  return fs.remove(file(dataDir))
}

/** @throws StatusError DataLoss, with the file's path, if the file is missing or corrupt */
export async function readAddresses(fs: Fs, dataDir: string): Promise<StoredAddresses> {
  const stored = asObject(tryParseJson(decodeUtf8(await fs.read(file(dataDir)))))
  const { address, dataPathAddress = address, localAddress, managers, listen, device, mac } = stored
  if (typeof address === 'string' && typeof dataPathAddress === 'string' && isStringArray(managers))
    return {
      address,
      dataPathAddress,
      managers,
      ...(typeof localAddress === 'string' && { localAddress }),
      ...(typeof listen === 'string' && { listen }),
      ...(typeof device === 'string' && { device }),
      ...(typeof mac === 'string' && { mac }),
    }
  throw new StatusError(
    'DataLoss',
    `${file(dataDir)}, which stores this node's address, is missing or corrupt; restore the file, or leave the cluster and join again: skein swarm leave --force`,
  )
}

function isStringArray(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every(item => typeof item === 'string')
}
