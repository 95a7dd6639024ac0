import { FileText, KeyRound, Plus } from 'lucide-preact'
import { useState } from 'preact/hooks'
import type { Config, Secret } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { backupsOf } from '../../services/backup/destinations.ts'
import { bytes, control, textOf } from '../live/call.ts'
import { may } from '../live/permissions.ts'
import { cluster, named, deniedKinds, services } from '../live/store.ts'
import { commandLine } from '../model/command-line.ts'
import { stackOf } from '../model/rights.ts'
import { Action, Dialog, RemoveAction } from '../parts/action.tsx'
import { Allowed } from '../parts/allowed.tsx'
import { DeployNotice } from '../parts/deploy-notice.tsx'
import { Empty } from '../parts/empty.tsx'
import { LinesInput, TextInput, useDraft } from '../parts/inputs.tsx'
import { Page } from '../parts/page.tsx'
import { Section } from '../parts/section.tsx'
import { StackChoice, stackLabel, stackLabels } from '../parts/stack-choice.tsx'
import { actionsColumn, type Column, Table } from '../parts/table.tsx'
import { Ago } from '../parts/time.tsx'
import { UsedBy } from '../parts/used-by.tsx'
import { secretOfTarget, useTargets } from './backups/use-targets.ts'

type Kind = 'secret' | 'config'

const PURPOSE: Readonly<Record<Kind, string>> = {
  secret: 'A secret holds a password or key, which tasks receive as an in-memory file.',
  config: 'A config is a file that is mounted into tasks, such as a server’s configuration.',
}

function usersOf(kind: Kind, id: string): readonly string[] {
  return services.value
    .filter(({ service }) => {
      const container = service.spec?.task?.container
      return kind === 'secret'
        ? [
            ...(container?.secrets ?? []),
            ...(service.spec?.routes.flatMap(route => route.certificate) ?? []),
          ].some(({ secretId }) => secretId === id)
        : container?.configs.some(({ configId }) => configId === id)
    })
    .map(({ name }) => name)
}

/** Returns the names of the secrets that open backup repositories. */
function useBackupSecrets(): ReadonlySet<string> {
  const state = cluster.value?.backup
  return new Set([
    ...(useTargets().data ?? []).map(secretOfTarget),
    ...named('volume')
      .flatMap(backupsOf)
      .map(({ secret }) => secret),
    state?.everyMs ? state.secret : '',
  ])
}

function columns(
  kind: Kind,
  backupSecrets: ReadonlySet<string>,
): readonly Column<Secret | Config>[] {
  const opensBackups = (object: Secret | Config): boolean =>
    kind === 'secret' && backupSecrets.has(nameOf(object))
  return [
    {
      head: 'Name',
      cell: object => (kind === 'config' ? <Content config={object} /> : nameOf(object)),
      sort: nameOf,
    },
    {
      head: 'Used by',
      cell: object => (
        <Users services={usersOf(kind, object.id)} opensBackups={opensBackups(object)} />
      ),
      className: 'words',
    },
    { head: 'Created', cell: ({ meta }) => <Ago atMs={meta?.createdAtMs ?? 0} />, isExtra: true },
    actionsColumn(object => !opensBackups(object) && <Remove kind={kind} object={object} />),
  ]
}

function Users({
  services,
  opensBackups,
}: {
  readonly services: readonly string[]
  readonly opensBackups: boolean
}) {
  if (!opensBackups) return <UsedBy services={services} />
  return (
    <>
      <a href="#/backups">Backups</a>
      {services.length > 0 && (
        <>
          , <UsedBy services={services} />
        </>
      )}
    </>
  )
}

export function Secrets() {
  const backupSecrets = useBackupSecrets()
  return (
    <Page
      title="Secrets and configs"
      lead="Files that the cluster mounts into tasks"
      actions={
        <Allowed right="deploy" stacks="any">
          <Create kind="secret" isPrimary />
          <Create kind="config" />
        </Allowed>
      }
    >
      {(['secret', 'config'] as const).map(kind => (
        <Section key={kind} title={kind === 'secret' ? 'Secrets' : 'Configs'}>
          <Table
            label={`${kind}s`}
            columns={columns(kind, backupSecrets)}
            rows={named(kind)}
            empty={
              deniedKinds.value[kind] ?? (
                <Empty
                  icon={kind === 'secret' ? KeyRound : FileText}
                  actions={<Create kind={kind} />}
                  command={`skein ${kind} create NAME FILE`}
                >
                  {PURPOSE[kind]}
                </Empty>
              )
            }
          />
        </Section>
      ))}
    </Page>
  )
}

function Create({
  kind,
  isPrimary = false,
}: {
  readonly kind: Kind
  readonly isPrimary?: boolean
}) {
  const { form, fields } = useDraft({ name: '', stack: '', text: '' })
  const name = form.name.trim()
  return (
    <Action
      label={`Create ${kind}`}
      title={`Create a ${kind}`}
      verb="Create"
      icon={Plus}
      isPrimary={isPrimary}
      command={commandLine(
        `skein ${kind} create`,
        { '--label': stackLabel(form.stack) },
        name || 'NAME',
        'FILE',
      )}
      run={async () => {
        const spec = {
          annotations: { name, labels: stackLabels(form.stack) },
          data: bytes(form.text),
        }
        if (kind === 'secret') await control.createSecret({ spec })
        else await control.createConfig({ spec })
        return `${name}: created`
      }}
    >
      <TextInput label="Name" required {...fields.name} />
      <StackChoice {...fields.stack} />
      <LinesInput
        label="Content"
        required
        hint={
          kind === 'secret'
            ? 'You cannot view the secret after creating it. Tasks receive it as an in-memory file.'
            : ''
        }
        {...fields.text}
      />
    </Action>
  )
}

function Remove({ kind, object }: { readonly kind: Kind; readonly object: Secret | Config }) {
  const name = nameOf(object)
  if (usersOf(kind, object.id).length > 0 || !may('deploy', stackOf(object))) return null
  return (
    <RemoveAction
      name={name}
      command={`skein ${kind} rm ${shellQuote(name)}`}
      remove={async () => {
        await (kind === 'secret'
          ? control.removeSecret({ id: object.id })
          : control.removeConfig({ id: object.id }))
      }}
    >
      <p>It is not used by any service.</p>
      <DeployNotice objects={[object]} />
    </RemoveAction>
  )
}

function Content({ config }: { readonly config: Secret | Config }) {
  const [text, setText] = useState<string>()
  const open = (): void =>
    void control.getConfig({ id: config.id }).then(
      ({ config }) => setText(config?.spec ? textOf(config.spec.data) : ''),
      (thrown: Error) => setText(thrown.message),
    )
  return (
    <>
      <button type="button" class="quiet" onClick={open}>
        {nameOf(config)}
      </button>
      {text !== undefined && (
        <Dialog title={nameOf(config)} close={() => setText(undefined)} className="content">
          <pre tabIndex={0}>{text}</pre>
          <form method="dialog">
            <button type="submit">Close</button>
          </form>
        </Dialog>
      )}
    </>
  )
}
