// Selects the network problems that the managers store in the node's description.
import type { NodeDescription } from '../../proto/index.ts'

export type NetworkProblem = NodeDescription['networkProblems'][number]

/** Most failures are repaired by the next pass, and each report is a write to the store. */
const LASTING_MS = 10_000
const PROBLEMS_MAX = 64
const CHARACTERS_MAX = 500

export class LastingProblems {
  /** The monotonic time at which each current message first appeared. */
  #sinceMs: ReadonlyMap<string, number> = new Map()

  /** @param ports reported immediately, because a deploy is waiting for them */
  select(
    messages: readonly string[],
    ports: readonly NetworkProblem[],
    nowMs: number,
  ): readonly NetworkProblem[] {
    const ofPorts = new Set(ports.map(({ message }) => message))
    const others = messages.filter(message => !ofPorts.has(message))
    this.#sinceMs = new Map(others.map(message => [message, this.#sinceMs.get(message) ?? nowMs]))
    const lasting = [...this.#sinceMs]
      .filter(([, sinceMs]) => nowMs - sinceMs >= LASTING_MS)
      .map(([message]) => ({ message: message.slice(0, CHARACTERS_MAX), port: '', hostIp: '' }))
    return [...ports.slice(0, PROBLEMS_MAX), ...lasting.slice(0, PROBLEMS_MAX)]
  }

  /** Returns the time until select() would report another of the current problems. */
  dueInMs(nowMs: number): number {
    const leftMs = this.#sinceMs.values().map(sinceMs => sinceMs + LASTING_MS - nowMs)
    return Math.min(...leftMs.filter(ms => ms > 0))
  }
}
