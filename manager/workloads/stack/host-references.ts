// Finds the host names that a task spec refers to. A match changes what a deploy does, so words
// that are evidently a URL scheme, a user, a path or a program do not count.
import type { ServiceSpec, TaskSpec } from '../../../proto/index.ts'
import { memoized } from '../../../runtime/collections.ts'
import { equal } from '../../../runtime/equal.ts'
import { withoutBindVolumes } from '../../../services/model/bound-volume.ts'
import { withoutLiveFiles } from '../../../services/model/live-files.ts'
import { specName } from '../../../services/model/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { stackOf } from './labels.ts'

const HOST = /(?<=^|[\s=,;@"'([]|\/\/)[\w.-]+(?=$|[\s,;"')\]/?]|:\d+(?![\w@])|:\$)/g
const OTHER_SETTING =
  /^(\w*(USER|(?<!HOST_?)NAME|PASSWORD|PASS|DRIVER|CONNECTION|TYPE|MODE|ROLE|_DB|_DATABASE))=[\w-]*$/i

function hostsIn(text: string): readonly string[] {
  return (text.toLowerCase().match(HOST) ?? []).map(host => host.replace(/^tasks\./, ''))
}

const hostsOfTask = memoized(({ container }: TaskSpec): ReadonlySet<string> => {
  const { env = [], command = [], args = [] } = container ?? {}
  const settings = env.filter(each => !OTHER_SETTING.test(each))
  return new Set([...settings, ...[...command, ...args].slice(1)].flatMap(hostsIn))
})

const hostsOfFile = memoized(
  (data: Uint8Array): ReadonlySet<string> => new Set(hostsIn(new TextDecoder().decode(data))),
)

/** Whether the environment or the command has the host name. */
export function refersTo(task: TaskSpec | null | undefined, name: string): boolean {
  return task ? hostsOfTask(task).has(name.toLowerCase()) : false
}

/** Like refersTo(), but also searches the stack's configs, in which any word may match. */
export function mayReferTo(tx: ReadTx, stack: string, task: TaskSpec, name: string): boolean {
  return (
    refersTo(task, name) ||
    (task.container?.configs ?? []).some(({ configId, configName }) => {
      const config = tx.get('config', configId) ?? tx.byName('config', configName)[0]
      const data = config && stackOf(config) === stack ? config.spec?.data : undefined
      return data !== undefined && hostsOfFile(data).has(name.toLowerCase())
    })
  )
}

/** Whether the image or a file differs, so that one may use any name that the other does not. */
export function hasOtherFiles(task: TaskSpec, newest: TaskSpec | null | undefined): boolean {
  return !newest || !equal(filesOf(task), filesOf(newest))
}

const filesOf = memoized((task: TaskSpec): readonly unknown[] => {
  const { image, imageId, secrets, configs, mounts } =
    withoutBindVolumes(withoutLiveFiles(task)).container ?? {}
  // A deploy that changes a seeded file forces an update.
  return [image, imageId, secrets, configs, mounts, task.forceUpdate]
})

export function dependsOn(spec: ServiceSpec | null, name: string): boolean {
  return spec?.rollout?.dependsOn.some(({ service }) => service === name) ?? false
}

export function aliasesOf(spec: ServiceSpec | null): readonly string[] {
  return spec?.task?.networks.flatMap(({ aliases }) => aliases) ?? []
}

export function hostNamesOf(spec: ServiceSpec | null): readonly string[] {
  return [specName(spec), ...aliasesOf(spec)]
}

export function isOn(task: Pick<TaskSpec, 'networks'> | null | undefined, id: string): boolean {
  return task?.networks.some(({ target }) => target === id) ?? false
}
