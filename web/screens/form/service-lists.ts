// Applies the form's lists to a service spec the way the CLI applies `--x-add` and `--x-rm`, so
// that the form and its equivalent command give the same spec, in the same order.
import {
  type Mount,
  MountType,
  type NetworkAttachmentSpec,
  type ServiceSpec,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { publishedTargets, withDefaultPort } from '../../../services/routes/address.ts'
import { routeId } from '../../../services/routes/identity.ts'
import { type CommandWord, csvOptions, stackLabels } from './command-line.ts'
import {
  aliasOf,
  filledRows,
  type FormEdit,
  type FormListName,
  type FormRowOf,
  isNetworkMode,
  isUntouchedRow,
  variableEntry,
  variableRow,
} from './fields.ts'
import { maskEntry } from '../../../services/format/masking.ts'
import * as entries from './service-entries.ts'
import { networkName } from './service-form.ts'
import type { FormContext } from './validate.ts'

interface ListSyntax<T> {
  readonly flag: string
  /** The value for `--x-rm`, which removes all entries that have this key. */
  readonly keyOf: (entry: T) => string
  readonly valueOf: (entry: T) => CommandWord
  /** Whether `--x-add` replaces an entry that has the same key. */
  readonly replaces?: boolean
}

/** Edits the lists of a spec, and collects the flags that make the same changes. */
export class ServiceListEditor {
  readonly flags: CommandWord[] = []
  readonly #spec: ServiceSpec
  readonly #edit: FormEdit
  readonly #context: FormContext

  constructor(spec: ServiceSpec, edit: FormEdit, context: FormContext) {
    this.#spec = spec
    this.#edit = edit
    this.#context = context
  }

  env(): readonly string[] {
    const after = filledRows(this.#edit.form, 'env').map(variableEntry)
    return this.#merge(this.#spec.task?.container?.env, after, {
      flag: '--env',
      keyOf: entry => variableRow(entry).name,
      valueOf: text => ({ text, masked: maskEntry(text) }),
      replaces: true,
    })
  }

  ports() {
    return this.#merge(this.#spec.endpoint?.ports, this.#entries('ports', entries.portEntry), {
      flag: '--publish',
      keyOf: port => entries.portFlag({ ...port, published: 0, hostIp: '', clientIp: 0, name: '' }),
      valueOf: entries.portFlag,
    })
  }

  /** @param ports the new ports, from which a route without a port gets its default */
  routes(ports: Parameters<typeof publishedTargets>[0]) {
    const own = this.#entries('routes', row =>
      withDefaultPort(entries.routeEntry(row), publishedTargets(ports)),
    )
    const ids = new Set(own.map(routeId))
    const derived = this.#spec.routes.filter(each => each.fromLabels && !ids.has(routeId(each)))
    return this.#merge(this.#spec.routes, [...own, ...derived], {
      flag: '--route',
      keyOf: routeId,
      valueOf: entries.routeFlag,
      replaces: true,
    })
  }

  mounts() {
    const after = this.#entries('mounts', row => this.#declared(entries.mountEntry(row)))
    return this.#merge(this.#spec.task?.container?.mounts, after, {
      flag: '--mount',
      keyOf: mount => mount.target,
      valueOf: entries.mountFlag,
      replaces: true,
    })
  }

  secrets() {
    const after = this.#entries('secrets', row => entries.secretEntry(row, this.#context.secrets))
    return this.#merge(this.#spec.task?.container?.secrets, after, {
      flag: '--secret',
      keyOf: secret => secret.secretName,
      valueOf: entries.secretFlag,
    })
  }

  constraints(): readonly string[] {
    const after = filledRows(this.#edit.form, 'constraints').map(row => row.expression)
    const before = this.#spec.task?.placement?.constraints ?? []
    return this.#merge(
      before,
      after.map(text => (before.includes(text) ? text : text.trim())),
      { flag: '--constraint', keyOf: String, valueOf: String },
    )
  }

  /** A network that does not exist yet is referred to by name, which the manager resolves. */
  networks(): readonly NetworkAttachmentSpec[] {
    const { networks: ids, isNew } = this.#context
    const before = this.#spec.task?.networks ?? []
    const alias = isNew ? aliasOf(this.#edit.form) : ''
    const after = this.#networkNames()
      .filter(name => !isNetworkMode(name))
      .map(name => ids.get(name) ?? name)
      .map(
        target =>
          before.find(each => each.target === target) ??
          entries.sparse<NetworkAttachmentSpec>({ target, aliases: alias ? [alias] : [] }),
      )
    const keyOf = ({ target }: NetworkAttachmentSpec): string => networkName(target, ids)
    const valueOf = (network: NetworkAttachmentSpec): string =>
      alias === '' ? keyOf(network) : `name=${keyOf(network)},${csvOptions([['alias', alias]])}`
    return this.#merge(before, after, { flag: '--network', keyOf, valueOf })
  }

  networkMode(): string {
    const before = [this.#spec.task?.container?.networkMode ?? ''].filter(Boolean)
    const after = this.#networkNames().filter(isNetworkMode).slice(-1)
    const [mode] = this.#merge(before, after, { flag: '--network', keyOf: String, valueOf: String })
    return mode ?? ''
  }

  /** A stack's service can create only volumes that have the stack's label. Others are external. */
  #declared(mount: Mount): Mount {
    const isNew = mount.type === MountType.VOLUME && !this.#context.volumes.has(mount.source)
    if (!isNew || mount.source === '') return mount
    return {
      ...mount,
      volumeLabels: { ...mount.volumeLabels, ...stackLabels(this.#edit.form.stack) },
    }
  }

  #networkNames(): readonly string[] {
    return filledRows(this.#edit.form, 'networks').map(row => row.name.trim())
  }

  /** Converts rows to entries. An untouched row is not parsed, so it cannot change. */
  #entries<K extends FormListName, T>(list: K, entryOf: (row: FormRowOf<K>) => T): readonly T[] {
    return filledRows(this.#edit.form, list).map(row =>
      'stored' in row && isUntouchedRow(this.#edit.initial, list, row)
        ? (row.stored as T)
        : entryOf(row),
    )
  }

  #merge<T>(before: readonly T[] = [], after: readonly T[], syntax: ListSyntax<T>): readonly T[] {
    const { flag, keyOf, valueOf, replaces } = syntax
    let result = before
    for (const key of new Set([...before, ...after].map(keyOf))) {
      const withKey = (all: readonly T[]): readonly T[] => all.filter(each => keyOf(each) === key)
      const [had, has] = [withKey(before), withKey(after)]
      if (equal(had, has)) continue
      if (replaces && had.length === 1 && has.length === 1) {
        result = result.flatMap(each => (keyOf(each) === key ? has : [each]))
      } else {
        if (had.length > 0) this.flags.push(`${flag}-rm`, key)
        result = [...result.filter(each => keyOf(each) !== key), ...has]
      }
      for (const entry of has)
        this.flags.push(this.#context.isNew ? flag : `${flag}-add`, valueOf(entry))
    }
    return result
  }
}
