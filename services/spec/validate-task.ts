import { PlacementStrategy, type Resources, type TaskSpec } from '../../proto/index.ts'
import { ErrorCollector } from '../../runtime/error-collector.ts'
import { parseConstraint } from '../constraint/parse.ts'
import { isAlias } from '../net/hostname.ts'
import { ipToNumber } from '../net/ip.ts'
import { ipv6ToNumber } from '../net/ipv6.ts'
import { addressFor } from '../template/expand.ts'
import { isTemplate } from '../template/parser.ts'
import { type FailValidation, checkKeys, within } from './check.ts'
import { validateContainer } from './validate-container.ts'
import { checkFields } from './field-table.ts'
import { PLACEMENT_FIELDS, RESTART_FIELDS } from './service-fields.ts'

const NANO_CPUS_MIN = 1_000_000
const MEMORY_MIN = 4 * 1024 * 1024

/**
 * Validates the task spec of a service or standalone container. `slots` is the number of slots
 * known to exist.
 */
export function validateTask(
  task: TaskSpec,
  path: string,
  slots: number,
  fail: FailValidation,
): void {
  if (task.container === null) return fail(`${path}.container`, 'is required')
  const { container, restart, placement } = task
  const rejected = new ErrorCollector()
  rejected.run(() => validateContainer(container, `${path}.container`, fail))
  rejected.run(() => validateResources(task, `${path}.resources`, fail))
  rejected.run(() => checkFields(RESTART_FIELDS, restart, `${path}.restart.`, fail))
  rejected.run(() => checkFields(PLACEMENT_FIELDS, placement, `${path}.placement.`, fail))
  for (const [i, text] of (placement?.constraints ?? []).entries())
    rejected.run(() =>
      within(fail, `${path}.placement.constraints[${i}]`, () => parseConstraint(text)),
    )
  rejected.run(() => validateNetworks(task, `${path}.networks`, slots, fail))
  rejected.throwAny()
  const strategy: number = placement?.strategy ?? PlacementStrategy.SPREAD
  if (strategy !== PlacementStrategy.SPREAD && strategy !== PlacementStrategy.BINPACK)
    fail(`${path}.placement.strategy`, `unknown strategy ${strategy}; use spread or binpack`)
}

function validateResources(task: TaskSpec, path: string, fail: FailValidation): void {
  const { limits = null, reservations = null, swapBytes, swappiness } = task.resources ?? {}
  validateAmounts(limits, `${path}.limits`, fail)
  validateAmounts(reservations, `${path}.reservations`, fail)
  if ((limits?.generic ?? []).length > 0)
    fail(`${path}.limits.generic`, 'generic resources can be reserved but not limited')
  const [limit, reserved] = [limits?.memoryBytes ?? 0, reservations?.memoryBytes ?? 0]
  if (limit > 0 && reserved > limit)
    fail(
      `${path}.reservations.memoryBytes`,
      `the reservation of ${reserved} bytes exceeds the limit of ${limit} bytes`,
    )
  if (swapBytes !== undefined) {
    if (limit === 0) fail(`${path}.swapBytes`, 'memory swap provided, but no memory-limit was set')
    if (swapBytes < -1) fail(`${path}.swapBytes`, 'must be -1 or more')
  }
  if (swappiness !== undefined && (swappiness < -1 || swappiness > 100))
    fail(`${path}.swappiness`, 'must be between -1 and 100')
}

function validateAmounts(resources: Resources | null, path: string, fail: FailValidation): void {
  if (resources === null) return
  const { nanoCpus, memoryBytes, generic } = resources
  if (nanoCpus !== 0 && nanoCpus < NANO_CPUS_MIN)
    fail(`${path}.nanoCpus`, `invalid cpu value ${nanoCpus / 1e9}: Must be at least 0.001`)
  if (memoryBytes !== 0 && memoryBytes < MEMORY_MIN)
    fail(`${path}.memoryBytes`, `invalid memory value ${memoryBytes}: Must be at least 4MiB`)
  const counted = new Set<string>()
  for (const [i, { kind, count, names }] of generic.entries()) {
    const place = `${path}.generic[${i}]`
    if (kind === '') fail(place, 'must have a kind')
    if (names.length > 0) continue
    if (counted.has(kind)) fail(place, `"${kind}" is specified twice`)
    if (count < 1) fail(place, `"${kind}" must be at least 1`)
    counted.add(kind)
  }
}

function validateNetworks(task: TaskSpec, path: string, slots: number, fail: FailValidation): void {
  const targets = new Set<string>()
  const mode = task.container?.networkMode ?? ''
  if (mode !== '' && task.networks.length > 0)
    fail(path, `network mode ${mode} cannot be combined with networks`)
  for (const [i, attachment] of task.networks.entries()) {
    const place = `${path}[${i}]`
    if (attachment.target === '') fail(`${place}.target`, 'must specify a network')
    if (targets.has(attachment.target))
      fail(`${place}.target`, `is already attached to network ${attachment.target}`)
    targets.add(attachment.target)
    for (const [j, alias] of attachment.aliases.entries())
      if (!isAlias(alias)) fail(`${place}.aliases[${j}]`, `"${alias}" is not a valid host name`)
    checkKeys(attachment.driverOptions, `${place}.driverOptions`, fail)
    validateAddresses(attachment.addresses, `${place}.addresses`, slots, fail, ipToNumber)
    const { ipv6Addresses } = attachment
    validateAddresses(ipv6Addresses, `${place}.ipv6Addresses`, slots, fail, ipv6ToNumber)
  }
}

/**
 * Validates static IP addresses: either one per slot, or a single template for all slots. A slot
 * with an empty entry is assigned an address from the pool.
 */
function validateAddresses(
  addresses: readonly string[],
  path: string,
  slots: number,
  fail: FailValidation,
  toNumber: (text: string) => number | bigint,
): void {
  const templates = addresses.filter(isTemplate)
  if (templates.length > 0 && addresses.length > 1)
    fail(path, 'a template applies to all slots and must be the only entry')
  const count = templates.length > 0 ? Math.max(slots, 1) : addresses.length
  const owners = new Map<number | bigint, number>()
  for (let slot = 1; slot <= count; slot++) {
    within(fail, `${path}[${templates.length > 0 ? 0 : slot - 1}]`, () => {
      const text = addressFor({ addresses }, slot)
      if (text === undefined) return
      const address = toNumber(text)
      const other = owners.get(address)
      if (other !== undefined)
        throw new Error(`slots ${other} and ${slot} have the same address ${text}`)
      owners.set(address, slot)
    })
  }
}
