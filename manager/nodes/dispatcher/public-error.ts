// A task's error reaches events, alerts and every viewer, but an engine's errors quote the spec.
import type { Task } from '../../../proto/index.ts'
import { HIDDEN } from '../../../services/permissions/field.ts'
import { withoutProgram } from '../../../services/task/error.ts'
import { bindDevice } from '../../../services/data/volume-driver.ts'

/** Shorter values, such as `3` or `nfs`, also occur in messages that do not quote them. */
const VALUE_LENGTH_MIN = 5

/** Replaces the task's program and the values of its driver options in an error. */
export function publicError(error: string, task: Pick<Task, 'spec' | 'volumes'>): string {
  if (error === '') return ''
  const values = optionValues(task)
    .filter(({ length }) => length >= VALUE_LENGTH_MIN)
    .toSorted((a, b) => b.length - a.length)
  const text = withoutProgram(error)
  if (values.length === 0) return text
  const pattern = `(?<!\\w)(?:${values.map(value => RegExp.escape(value)).join('|')})(?!\\w)`
  return text.replaceAll(new RegExp(pattern, 'g'), HIDDEN)
}

function optionValues({ spec, volumes }: Pick<Task, 'spec' | 'volumes'>): readonly string[] {
  const ofVolumes = [
    ...(spec?.container?.mounts ?? []).map(({ volumeOptions }) => volumeOptions),
    ...volumes.map(({ options }) => options),
  ]
  const maps = [
    // A directory that a volume binds is a host path, which is public like that of a bind mount.
    ...ofVolumes.filter(options => bindDevice(options) === undefined),
    ...(spec?.networks ?? []).map(({ driverOptions }) => driverOptions),
    spec?.logDriver?.options ?? {},
  ]
  return maps.flatMap(Object.values<string>).flatMap(value => [value, ...quotedParts(value)])
}

/** An engine rewrites a list of mount options or a URL before it quotes it. */
function quotedParts(value: string): readonly string[] {
  const ofList = value.split(',').flatMap(item => /=(.*)/s.exec(item)?.[1] ?? [])
  const url = value.includes('://') ? URL.parse(value) : null
  if (!url) return ofList
  return [...ofList, url.username, url.password, url.hostname, ...url.pathname.split('/')]
}
