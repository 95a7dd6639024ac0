// The contents of the form for a service or a container, as the user typed them. A row that was
// read from a spec refers to its `stored` entry, which has the options that the form does not show.
import type { Mount, Port, SecretReference, WebRoute } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { HIDDEN } from '../../../services/permissions/field.ts'

export interface VariableFormRow {
  readonly name: string
  readonly value: string
  /** Whether the stored entry has no `=`. */
  readonly isBare?: boolean
}

export interface PortFormRow {
  readonly published: string
  readonly target: string
  readonly protocol: string
  readonly hostIp?: string
  readonly stored?: Port
}

export interface RouteFormRow {
  /** `HOST[/PATH]` */
  readonly address: string
  readonly port: string
  readonly stored?: WebRoute
}

export interface MountFormRow {
  readonly source: string
  readonly target: string
  readonly isReadOnly: boolean
  readonly stored?: Mount
  /** A container's entry in `Binds` or `Mounts`. */
  readonly docker?: string | Readonly<Record<string, unknown>>
}

export interface SecretFormRow {
  readonly name: string
  readonly file: string
  readonly stored?: SecretReference
}

export const BLANK_ROWS = {
  env: { name: '', value: '' } as VariableFormRow,
  ports: { published: '', target: '', protocol: 'tcp' } as PortFormRow,
  routes: { address: '', port: '' } as RouteFormRow,
  networks: { name: '' },
  mounts: { source: '', target: '', isReadOnly: false } as MountFormRow,
  secrets: { name: '', file: '' } as SecretFormRow,
  constraints: { expression: '' },
}

export const TEXT_LABELS = {
  name: 'Name',
  stack: 'Stack',
  image: 'Image',
  command: 'Command',
  mode: 'Mode',
  replicas: 'Replicas',
  restart: 'Restart policy',
  limitCpu: 'CPU limit',
  limitMemory: 'Memory limit',
  reserveCpu: 'Reserved CPUs',
  reserveMemory: 'Reserved memory',
  healthCmd: 'Health check command',
  healthInterval: 'Check interval',
  healthTimeout: 'Check timeout',
  healthStartPeriod: 'Start period',
  healthRetries: 'Retries',
} as const

export type FormTextName = keyof typeof TEXT_LABELS
export type FormListName = keyof typeof BLANK_ROWS
export type FormRowOf<K extends FormListName> = (typeof BLANK_ROWS)[K]
export type FormLists = { readonly [K in FormListName]: readonly FormRowOf<K>[] }
export type WorkloadForm = Readonly<Record<FormTextName, string>> & FormLists

export const TEXT_NAMES = Object.keys(TEXT_LABELS) as readonly FormTextName[]
export const LIST_NAMES = Object.keys(BLANK_ROWS) as readonly FormListName[]

export const BLANK_FORM = Object.fromEntries([
  ...TEXT_NAMES.map(name => [name, '']),
  ...LIST_NAMES.map(name => [name, []]),
]) as WorkloadForm

/** The form, and its contents before the user changed anything. */
export interface FormEdit {
  readonly initial: WorkloadForm
  readonly form: WorkloadForm
}

/** Returns a field's trimmed text, or undefined if the user has not changed it. */
export function changedText({ initial, form }: FormEdit, name: FormTextName): string | undefined {
  return form[name].trim() === initial[name].trim() ? undefined : form[name].trim()
}

/** Returns the rows of a list, without those that the user left empty. */
export function filledRows<K extends FormListName>(
  form: FormLists,
  list: K,
): readonly FormRowOf<K>[] {
  return form[list].filter(row => !equal(row, BLANK_ROWS[list]))
}

export function isUntouchedRow<K extends FormListName>(
  initial: FormLists,
  list: K,
  row: FormRowOf<K>,
): boolean {
  return initial[list].some(other => equal(other, row))
}

const ROW_KEYS: { readonly [K in FormListName]: (row: FormRowOf<K>) => string } = {
  env: ({ name }) => name.trim(),
  ports: ({ hostIp, published, target, protocol }) =>
    [hostIp, `${published.trim() || `automatic:${target.trim()}`}/${protocol}`]
      .filter(Boolean)
      .join(':'),
  routes: ({ address }) => address.trim().toLowerCase(),
  networks: ({ name }) => name.trim(),
  mounts: ({ target }) => target.trim(),
  secrets: ({ name, file }) => file.trim() || name,
  constraints: ({ expression }) => expression.trim(),
}

/** Identifies a row. The user cannot add a second row with the same key to a list. */
export function formRowKey<K extends FormListName>(list: K, row: FormRowOf<K>): string {
  return ROW_KEYS[list](row)
}

/** The name in the cluster. As in a Compose file, `db` in the stack `shop` becomes `shop_db`. */
export function fullName(form: WorkloadForm): string {
  const [name, stack] = [form.name.trim(), form.stack.trim()]
  return stack === '' || name.startsWith(`${stack}_`) ? name : `${stack}_${name}`
}

/** The alias by which a new workload is also known on its networks, or '' outside a stack. */
export function aliasOf(form: WorkloadForm): string {
  const stack = form.stack.trim()
  return stack === '' ? '' : fullName(form).slice(stack.length + 1)
}

/** The network that new workloads join, so that they can reach each other by name. */
export function defaultNetwork(stack: string): string {
  return stack.trim() === '' ? 'apps' : `${stack.trim()}_default`
}

/** Whether a name selects a network mode instead of a network of the cluster. */
export function isNetworkMode(name: string): boolean {
  return /^(?:host$|none$|service:|container:)/.test(name)
}

export function variableRow(entry: string): VariableFormRow {
  const at = entry.indexOf('=')
  if (at < 0) return { name: entry, value: '', isBare: true }
  return { name: entry.slice(0, at), value: entry.slice(at + 1) }
}

export function variableEntry({ name, value, isBare }: VariableFormRow): string {
  return isBare && value === '' ? name.trim() : `${name.trim()}=${value}`
}

export const isHiddenValue = ({ value }: VariableFormRow): boolean => value === HIDDEN
