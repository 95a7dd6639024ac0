import type { CallsOf } from '../../proto/handlers.ts'

/** A copy that has failed is removed immediately, so usually only its event has the reason. */
export async function cloneFailure(
  control: Pick<CallsOf<'Control'>, 'listEvents'>,
  stackId: string,
): Promise<string | undefined> {
  for (let after = {}; ;) {
    const { events, more } = await control.listEvents(after)
    const failed = events.find(each => each.objectId === stackId && each.action === 'clone-failed')
    const last = events.at(-1)
    if (failed || !more || !last) return failed?.fields?.detail
    after = { afterVersion: last.version, afterPosition: last.position }
  }
}
