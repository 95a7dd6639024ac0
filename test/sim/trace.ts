// Turns store changes and the daemons' log messages into input for the trace of a run.
import type { StoreChange } from '../../manager/state/store/types.ts'
import type { LogFields, Level, Log } from '../../runtime/log.ts'

export function describeChange(change: StoreChange, version: number): string {
  const { kind, before, after } = change
  const what = !before ? 'new' : !after ? 'gone' : 'changed'
  const head = `v${version} ${kind} ${(after ?? before)?.id} ${what}`
  if (change.kind === 'task' && change.after) {
    const { serviceName, slot, nodeId, desiredState, status, networks } = change.after
    const at = networks.map(({ address }) => address).join()
    return `${head}: ${serviceName}.${slot} on ${nodeId || '-'} ${status?.state}→${desiredState} ${at} spec ${change.after.specVersion} ${status?.error ?? ''}`
  }
  if (change.kind === 'node' && change.after) {
    const { status, spec, drain } = change.after
    const draining = drain ? ` drain ${JSON.stringify(drain)}` : ''
    return `${head}: state ${status?.state} availability ${spec?.availability}${draining} ${status?.message}`
  }
  if (change.kind === 'service' && change.after) {
    const { spec, updateStatus, blockedBy, watch } = change.after
    const replicas = spec?.mode === 'replicated' ? spec.replicated.replicas : 'global'
    return `${head}: ${spec?.annotations?.name} ${replicas} ${spec?.task?.container?.env[0]} spec ${change.after.meta?.specVersion} [${spec?.task?.placement?.constraints.join()}] update ${updateStatus?.state ?? '-'} ${updateStatus?.message ?? ''} ${blockedBy} ${watch ? JSON.stringify(watch) : ''}`
  }
  if (change.kind === 'path' && change.after)
    return `${head}: ${JSON.stringify(change.after.copies)}`
  if (change.kind === 'volume' && change.after) {
    const { spec, copies, move } = change.after
    const moving = move ? `, moving to ${move.toNodeId} in phase ${move.phase}` : ''
    return `${head}: ${spec?.annotations?.name} on ${copies.map(copy => copy.nodeId).join()}${moving}`
  }
  return head
}

export class SimLog implements Log {
  readonly #sink: (level: Level, message: string, fields: LogFields) => void
  readonly #fields: LogFields

  constructor(
    sink: (level: Level, message: string, fields: LogFields) => void,
    fields: LogFields = {},
  ) {
    this.#sink = sink
    this.#fields = fields
  }

  debug(): void {}
  info(message: string, fields?: LogFields): void {
    this.#sink('info', message, { ...this.#fields, ...fields })
  }
  warn(message: string, fields?: LogFields): void {
    this.#sink('warn', message, { ...this.#fields, ...fields })
  }
  error(message: string, fields?: LogFields): void {
    this.#sink('error', message, { ...this.#fields, ...fields })
  }
  child(fields: LogFields): Log {
    return new SimLog(this.#sink, { ...this.#fields, ...fields })
  }
}
