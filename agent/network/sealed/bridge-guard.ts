// A traffic control filter on a sealed network's bridge drops every packet to or from the host that
// Skein's rules have not marked. It is not part of the packet filter, so flushing that closes the
// network instead of opening it. Frames between containers do not pass this filter.
import type { Commands } from '../../tools/commands.ts'
import { runOrThrow } from '../nft/own-table.ts'
import { PERMIT_MARK } from './rules.ts'

// Classic BPF opcodes and offsets (linux/filter.h), and the verdicts of linux/pkt_cls.h.
const [LOAD, JUMP_IF_EQUAL, RETURN] = [0x20, 0x15, 0x06]
const [PROTOCOL, MARK] = [0xfffff000, 0xfffff014]
const [PASS, DROP] = [0, 2]
const ARP = 0x0806

/** Each instruction has an opcode, the steps to skip if true and if false, and an operand. */
const PROGRAM = [
  [LOAD, 0, 0, MARK],
  [JUMP_IF_EQUAL, 3, 0, PERMIT_MARK],
  [LOAD, 0, 0, PROTOCOL],
  [JUMP_IF_EQUAL, 1, 0, ARP],
  [RETURN, 0, 0, DROP],
  [RETURN, 0, 0, PASS],
]
const BYTECODE = [PROGRAM.length, ...PROGRAM.map(instruction => instruction.join(' '))].join()
const FILTER = 'pref 1 handle 1 protocol all bpf direct-action bytecode'.split(' ')

/**
 * Adds the filter in each direction that lacks it. The kernel removes it with the bridge.
 * @returns whether anything was missing
 * @throws Error if tc is missing or fails
 */
export async function guardBridge(commands: Commands, bridge: string): Promise<boolean> {
  const tc = (...args: readonly string[]): Promise<string> => runOrThrow(commands, ['tc', ...args])
  const missing: string[] = []
  for (const direction of ['ingress', 'egress'])
    if (!(await tc('filter', 'show', 'dev', bridge, direction)).includes(BYTECODE))
      missing.push(direction)
  if (missing.length === 0) return false
  await tc('qdisc', 'replace', 'dev', bridge, 'clsact')
  for (const direction of missing)
    await tc('filter', 'replace', 'dev', bridge, direction, ...FILTER, BYTECODE)
  return true
}
