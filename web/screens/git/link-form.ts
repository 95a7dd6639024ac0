// Converts between a Git link and the fields of its dialog.
import type { GitLink, GitLinkSpec } from '../../../proto/index.ts'
import { parseDotEnv } from '../../../services/compose/file/dotenv.ts'
import { fileEncryptionOf } from '../../../services/format/ciphertext.ts'
import { SOPS_VALUE } from '../../../services/format/sops.ts'
import { settingsKeptFor } from '../../../services/git/link-change.ts'
import { formatDuration, parseDurationMs } from '../../../services/resource/parse.ts'
import type { control } from '../../live/call.ts'
import { listOf } from '../../model/roles.ts'

type TextField =
  | ('stack' | 'url' | 'branch' | 'files' | 'roles' | 'profiles' | 'watch' | 'every')
  | ('status' | 'apiUrl' | 'hostKeys' | 'caPem' | 'token' | 'username' | 'ageKey' | 'variables')
  | 'webhookSecret'

export interface GitLinkForm extends Readonly<Record<TextField, string>> {
  readonly removedVariables: readonly string[]
  readonly renewWebhookSecret: boolean
}

/** The fields that hold lists, and their separators. */
export const LINK_LISTS = {
  files: ', ',
  roles: ', ',
  profiles: ', ',
  watch: ', ',
  hostKeys: ', ',
} as const

/** Credentials and variables are never returned, so their fields start empty. */
export function formOfLink(spec: GitLinkSpec | null | undefined): GitLinkForm {
  return {
    stack: spec?.annotations?.name ?? '',
    url: spec?.url ?? '',
    branch: spec?.branch ?? '',
    files: spec?.files.join(', ') ?? '',
    roles: spec?.roles.join(', ') ?? '',
    profiles: spec?.profiles.join(', ') ?? '',
    watch: spec?.watch.join(', ') ?? '',
    every: spec?.everyMs ? formatDuration(spec.everyMs) : '',
    status: spec?.status ?? '',
    apiUrl: spec?.apiUrl ?? '',
    hostKeys: spec?.hostKeys.join(', ') ?? '',
    caPem: spec?.caPem ?? '',
    token: '',
    username: '',
    ageKey: '',
    webhookSecret: '',
    variables: '',
    removedVariables: [],
    renewWebhookSecret: false,
  }
}

/** Splits a list whose items may contain spaces. */
export function commaList(text: string): readonly string[] {
  return text.split(/[,\n]/).flatMap(item => item.trim() || [])
}

/** A `$` in a password must not silently remove a part of it. */
function variablesIn(text: string): Record<string, string> {
  if (text.includes(SOPS_VALUE))
    throw new Error('the variables are encrypted with SOPS; commit the file, and set an age key')
  const tool = fileEncryptionOf(new TextEncoder().encode(text))
  if (tool) throw new Error(`the variables are encrypted with ${tool}; paste the decrypted text`)
  const { values, unset } = parseDotEnv(text, {}, { quotesInput: true })
  if (unset.length > 0)
    throw new Error(
      `the variable ${unset[0]} is not set; to keep a $, put the value in single quotes`,
    )
  return Object.fromEntries(values)
}

/** @throws Error if the URL, the interval or the variables are not valid */
export function linkRequest(
  form: GitLinkForm,
  stored: GitLink | null | undefined,
): Parameters<typeof control.linkGit>[0] {
  const url = form.url.trim()
  const initial = formOfLink(stored?.spec)
  const kept = stored?.spec && settingsKeptFor(url, stored.spec)
  const isEdited = (field: TextField): boolean => form[field] !== initial[field]
  return {
    spec: {
      annotations: { name: form.stack.trim() },
      ...kept,
      url,
      branch: form.branch.trim(),
      roles: listOf(form.roles),
      profiles: listOf(form.profiles),
      everyMs: form.every.trim() === '' ? 0 : parseDurationMs(form.every.trim()),
      status: form.status,
      ...(isEdited('files') && { files: commaList(form.files) }),
      ...(isEdited('watch') && { watch: commaList(form.watch) }),
      ...(isEdited('apiUrl') && { apiUrl: form.apiUrl.trim() }),
      ...(isEdited('hostKeys') && { hostKeys: commaList(form.hostKeys) }),
      ...(isEdited('caPem') && { caPem: form.caPem.trim() }),
    },
    specVersion: stored?.meta?.specVersion ?? 0,
    secrets: {
      token: form.token.trim(),
      username: form.username.trim(),
      ageKey: form.ageKey.trim(),
      webhookSecret: form.webhookSecret.trim(),
      variables: variablesIn(form.variables),
    },
    removedVariables: form.removedVariables,
    renewWebhookSecret: form.renewWebhookSecret,
  }
}
