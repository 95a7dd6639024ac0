import type { DataMark } from '../../../../proto/index.ts'

/** Returns an event for each node on which data has gone missing or has been found again. */
export function markEvents(
  before: readonly DataMark[] = [],
  after: readonly DataMark[] = [],
): readonly { readonly action: string; readonly nodeId: string; readonly detail: string }[] {
  return after.flatMap(({ nodeId, missing: detail }) => {
    const wasMissing = before.some(old => old.missing !== '' && old.nodeId === nodeId)
    if (wasMissing === (detail !== '')) return []
    return { action: wasMissing ? 'data-available' : 'data-missing', nodeId, detail }
  })
}
