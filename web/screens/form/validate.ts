// Finds the errors that can be shown next to a field. The managers validate everything again.
import { equal } from '../../../runtime/equal.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { parseConstraint } from '../../../services/constraint/parse.ts'
import { shellWords } from '../../../services/format/shell-words.ts'
import { checkObjectName } from '../../../services/kinds/names.ts'
import { hostPatternProblem } from '../../../services/routes/hosts.ts'
import {
  BLANK_ROWS,
  changedText,
  filledRows,
  type FormEdit,
  type FormListName,
  type FormLists,
  formRowKey,
  type FormRowOf,
  type FormTextName,
  fullName,
  isHiddenValue,
  isNetworkMode,
  type WorkloadForm,
} from './fields.ts'
import { routeAddress } from './service-entries.ts'
import { readBytes, readCount, readCpus, readDurationMs, readPort } from './values.ts'

/** Error messages by field: `image`, or `ports.0.target` for a field of a row. */
export type FormErrors = ReadonlyMap<string, string>

export interface FormContext {
  readonly kind: 'service' | 'container'
  readonly isNew: boolean
  /** The IDs of the networks, secrets and volumes that the user can see, by name. */
  readonly networks: ReadonlyMap<string, string>
  readonly secrets: ReadonlyMap<string, string>
  readonly volumes: ReadonlyMap<string, string>
}

type Check = (path: string, run: () => unknown) => void

const READERS: Partial<Record<FormTextName, (text: string) => unknown>> = {
  command: shellWords,
  replicas: text => readCount(required(text, 'enter the number of replicas')),
  limitCpu: readCpus,
  reserveCpu: readCpus,
  limitMemory: readBytes,
  reserveMemory: readBytes,
  healthInterval: readDurationMs,
  healthTimeout: readDurationMs,
  healthStartPeriod: readDurationMs,
  healthRetries: readCount,
}

/** Validates the fields and rows that the user changed. Stored values are never rejected. */
export function validateForm(edit: FormEdit, context: FormContext): FormErrors {
  const errors = new Map<string, string>()
  const check: Check = (path, run) => {
    try {
      run()
    } catch (thrown) {
      if (!errors.has(path)) errors.set(path, messageOf(thrown))
    }
  }
  if (context.isNew) checkNames(edit.form, context, check)
  check('image', () => {
    const image = required(edit.form.image, 'enter an image, such as nginx:1.27')
    if (/^-|\s/.test(image)) fail(`"${image}" is not a valid image name`)
  })
  for (const [name, read] of Object.entries(READERS)) {
    const text = changedText(edit, name as FormTextName)
    if (text !== undefined) check(name, () => read(text))
  }
  checkRows(edit, context, check)
  // Docker's create request cannot refer to the values of another container.
  if (context.kind === 'container')
    for (const [at, row] of edit.form.env.entries())
      if (isHiddenValue(row))
        errors.set(`env.${at}.value`, 'your roles hide this value; enter it again, or remove it')
  return errors
}

function checkNames(form: WorkloadForm, { kind }: FormContext, check: Check): void {
  if (form.stack.trim() !== '') check('stack', () => checkObjectName(form.stack.trim(), 'stack'))
  check('name', () => {
    required(form.name, 'enter a name')
    const name = fullName(form)
    checkObjectName(kind === 'container' ? name.replaceAll('.', '-') : name, kind)
  })
}

function checkRows({ initial, form }: FormEdit, context: FormContext, check: Check): void {
  const each = <K extends FormListName>(
    list: K,
    checks: { readonly [F in keyof FormRowOf<K>]?: (row: FormRowOf<K>) => unknown },
  ): void => {
    const lists: FormLists = form
    const copies = (of: FormLists, row: FormRowOf<K>): number =>
      of[list].filter(other => equal(other, row)).length
    const filled = new Set(filledRows(form, list))
    for (const [at, row] of lists[list].entries())
      if (filled.has(row) && copies(form, row) > copies(initial, row))
        for (const field of Object.keys(BLANK_ROWS[list]))
          check(`${list}.${at}.${field}`, () => checks[field as keyof typeof checks]?.(row))
  }
  const unique = <K extends FormListName>(list: K, row: FormRowOf<K>): void => {
    const key = formRowKey(list, row)
    if (filledRows(form, list).filter(other => formRowKey(list, other) === key).length > 1)
      fail(`${key} is listed more than once`)
  }
  each('env', {
    name: row => {
      if (/[\s=]/.test(required(row.name, 'enter a name')))
        fail('a name must not contain spaces or "="')
      unique('env', row)
    },
    value: row => isHiddenValue(row) && fail('a hidden value cannot be renamed; enter it again'),
  })
  each('ports', {
    target: ({ target }) => readPort(required(target, "enter the container's port")),
    published: row => {
      readPort(row.published)
      unique('ports', row)
    },
  })
  each('routes', {
    address: row => {
      const problem = hostPatternProblem(routeAddress(row).host)
      if (problem !== undefined) fail(problem)
      unique('routes', row)
    },
    port: ({ port }) => readPort(port),
  })
  each('networks', {
    name: row => {
      const name = row.name.trim()
      if (!context.networks.has(name) && !isNetworkMode(name)) checkObjectName(name, 'network')
      unique('networks', row)
    },
  })
  each('mounts', {
    source: ({ source, stored }) =>
      !stored &&
      !/^(?:\/|\w[^/:\s]*$|.*\{\{)/.test(required(source, 'enter a volume name or a host path')) &&
      fail('enter a volume name, or a host path that starts with "/"'),
    target: row => {
      if (!row.target.trim().startsWith('/')) fail('enter a path that starts with "/"')
      unique('mounts', row)
    },
  })
  each('secrets', {
    name: ({ name, stored }) =>
      name !== stored?.secretName && !context.secrets.has(name) && fail('select a secret'),
    file: row => unique('secrets', row),
  })
  each('constraints', {
    expression: row => {
      parseConstraint(row.expression)
      unique('constraints', row)
    },
  })
}

function required(text: string, message: string): string {
  return text.trim() || fail(message)
}

function fail(message: string): never {
  throw new Error(message)
}
