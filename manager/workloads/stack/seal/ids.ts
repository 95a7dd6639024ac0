import { hash } from 'node:crypto'

/** Returns an object ID that is unique if the seed is, for code that has no source of randomness. */
export function derivedId(seed: string): string {
  return BigInt(`0x${hash('sha256', seed)}`)
    .toString(36)
    .slice(-25)
}
