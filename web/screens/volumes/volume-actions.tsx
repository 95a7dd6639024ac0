import { Plus } from 'lucide-preact'
import { NodeState, type Volume } from '../../../proto/index.ts'
import { UNUSED_BACKUP_DAYS } from '../../../services/backup/holders.ts'
import { CLUSTER_REPOSITORY } from '../../../services/backup/repository.ts'
import { nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import { tiedMemberWarnings } from '../../../services/group/tied-members.ts'
import { apiRequest, control } from '../../live/call.ts'
import { mayInAnyStack } from '../../live/permissions.ts'
import { nodeNameOf, nodes, tables } from '../../live/store.ts'
import { boundDirectory } from '../../../services/data/bound-volume.ts'
import { commandLine } from '../../model/command-line.ts'
import { Action, RemoveAction } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import type { Binding } from '../../parts/binding.ts'
import { CheckInput, LinesInput, SelectInput, TextInput, useDraft } from '../../parts/inputs.tsx'
import { StackChoice, stackLabel, stackLabels } from '../../parts/stack-choice.tsx'
import { withoutPassword } from '../backups/status.ts'
import { type VolumeForm, volumeDriver } from './volume-form.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { backupsOf } from '../../../services/backup/destinations.ts'
import { titleOf } from './volume-parts.tsx'

export const readyNodes = (except: readonly string[] = []): readonly string[] =>
  nodes.value
    .filter(({ id, status }) => status?.state === NodeState.NODE_READY && !except.includes(id))
    .map(nodeName)

/** A selector that lists the ready nodes by name. */
export function NodeChoice({
  automatic,
  names = readyNodes(),
  ...input
}: Binding<string> & {
  readonly label: string
  readonly hint?: string
  /** The text of an option that leaves the choice to the managers. */
  readonly automatic?: string
  readonly names?: readonly string[]
}) {
  const options = names.map(name => [name, name] as const)
  return <SelectInput {...input} options={automatic ? [['', automatic], ...options] : options} />
}

const KINDS = [
  ['local', 'On a node’s disk'],
  ['nfs', 'NFS share'],
  ['custom', 'Another driver or options'],
] as const

export function CreateVolume({ isPrimary = false }: { readonly isPrimary?: boolean }) {
  const { form, fields } = useDraft<VolumeForm>({
    name: '',
    stack: '',
    kind: 'local',
    server: '',
    path: '',
    driver: '',
    options: '',
  })
  const name = form.name.trim()
  const { driver, options, invalid } = volumeDriver(form)
  const optionFlags = Object.entries(options).flatMap(pair => ['--opt', pair.join('=')])
  return (
    <Action
      label="Create volume"
      title="Create a volume"
      verb="Create"
      icon={Plus}
      isPrimary={isPrimary}
      command={commandLine(
        'skein volume create',
        { '--driver': driver, '--label': stackLabel(form.stack) },
        ...optionFlags,
        name || 'NAME',
      )}
      run={async () => {
        if (invalid !== undefined)
          throw new Error(`option "${invalid}" must have the form name=value`)
        await control.createVolume({
          spec: { annotations: { name, labels: stackLabels(form.stack) }, driver, options },
        })
        return `${name}: created`
      }}
    >
      <TextInput
        label="Name"
        required
        hint="The volume is placed on a node when a container first mounts it."
        {...fields.name}
      />
      <StackChoice {...fields.stack} />
      {mayInAnyStack('host') && <SelectInput label="Storage" options={KINDS} {...fields.kind} />}
      {form.kind === 'nfs' && (
        <div class="input-pair">
          <TextInput label="NFS server" required placeholder="10.0.0.20" {...fields.server} />
          <TextInput label="Exported path" required placeholder="/exports/data" {...fields.path} />
        </div>
      )}
      {form.kind === 'custom' && (
        <>
          <TextInput label="Driver" placeholder="local" {...fields.driver} />
          <LinesInput label="Driver options" hint="One name=value per line." {...fields.options} />
        </>
      )}
    </Action>
  )
}

export function MoveVolume({ volume }: { readonly volume: Volume }) {
  const name = nameOf(volume)
  const present = [...new Set(volume.copies.map(({ nodeId }) => nodeId))]
  const [sources, destinations] = [present.map(nodeNameOf), readyNodes(present)]
  const { form, fields } = useDraft({
    from: sources[0] ?? '',
    to: destinations[0] ?? '',
    keepSource: false,
  })
  if (volume.move) return <CancelMove volume={volume} />
  if (present.length === 0 || destinations.length === 0) return null
  const { to, keepSource } = form
  const from = sources.length > 1 ? form.from : ''
  return (
    <Action
      label="Move…"
      title={`Move ${titleOf(volume)}`}
      command={commandLine(
        'skein volume move',
        { '--from': from, '--to': to, '--keep': keepSource },
        name,
      )}
      run={async () => {
        await control.moveVolume({
          id: volume.id,
          toNode: to,
          fromNode: from,
          keepSource,
        })
        return `${titleOf(volume)}: moving to ${to}`
      }}
    >
      <p>
        The data is copied while tasks keep running. Tasks stop only while the final changes are
        copied.
      </p>
      <TiedMembers volume={name} />
      {sources.length > 1 && <NodeChoice label="Source node" names={sources} {...fields.from} />}
      <NodeChoice label="Destination node" names={destinations} {...fields.to} />
      <CheckInput
        label="Keep the original data"
        hint="It stays on the source node as a separate volume."
        {...fields.keepSource}
      />
    </Action>
  )
}

function TiedMembers({ volume }: { readonly volume: string }) {
  const [services, volumes] = [tables.service.value.values(), tables.volume.value.values()]
  return (
    <>
      {tiedMemberWarnings([...services], [...volumes], { moving: [volume] }).map(warning => (
        <p key={warning} class="notice wait">
          {warning}
        </p>
      ))}
    </>
  )
}

function CancelMove({ volume }: { readonly volume: Volume }) {
  const name = nameOf(volume)
  const what = volume.move?.restore ? 'restore' : 'move'
  return (
    <Action
      label={`Cancel ${what}…`}
      title={`Cancel the ${what} of ${titleOf(volume)}`}
      command={commandLine(
        what === 'move' ? 'skein volume move --cancel' : 'skein volume restore --cancel',
        {},
        name,
      )}
      run={async () => {
        await control.cancelVolumeMove({ id: volume.id })
        return `${titleOf(volume)}: ${what} cancelled`
      }}
    >
      <p>
        {volume.move?.fromNodeId === ''
          ? 'The incomplete volume is removed. The backup is not affected.'
          : 'The volume keeps its current data and node.'}
      </p>
    </Action>
  )
}

export function RemoveVolume({
  volume,
  done,
}: {
  readonly volume: Volume
  readonly done?: () => void
}) {
  const name = nameOf(volume)
  const [force, setForce] = useDialogState(false)
  const isUnreachable = volume.copies.some(
    ({ nodeId }) => !isEngineUp(tables.node.value.get(nodeId)),
  )
  return (
    <RemoveAction
      name={titleOf(volume)}
      command={commandLine('skein volume rm', { '--force': force }, name)}
      remove={async () => {
        await apiRequest(
          'DELETE',
          `/api/docker/volumes/${encodeURIComponent(name)}${force ? '?force=1' : ''}`,
        )
        done?.()
      }}
    >
      <p>
        {boundDirectory(volume)
          ? `The files in ${boundDirectory(volume)} are not deleted.`
          : 'The volume’s data will be deleted from all nodes.'}{' '}
        {backupsAfterRemoval(volume)}
      </p>
      {isUnreachable && (
        <CheckInput
          label="Remove even though a node is unreachable"
          hint="The data on that node is not deleted."
          value={force}
          change={setForce}
        />
      )}
    </RemoveAction>
  )
}

function backupsAfterRemoval(volume: Volume): string {
  const notes = backupsOf(volume)
    .filter(({ succeededAtMs }) => succeededAtMs > 0)
    .map(backup =>
      backup.repository === CLUSTER_REPOSITORY
        ? `You can restore its backups on other nodes for ${UNUSED_BACKUP_DAYS} days, after which they are deleted.`
        : `Its backups in ${withoutPassword(backup.repository)} are kept.`,
    )
  return notes.join(' ') || 'It has no backup.'
}
