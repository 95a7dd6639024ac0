import { Disc3 } from 'lucide-preact'
import { useState } from 'preact/hooks'
import { naturalCompare } from '../../../services/format/natural.ts'
import { shortName } from '../../../services/spec/image.ts'
import { apiRequest, apiResponse } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { useQuery } from '../../live/query.ts'
import { nodes, services } from '../../live/store.ts'
import { commandLine } from '../../model/command-line.ts'
import { count, size } from '../../model/text.ts'
import { RemoveAction } from '../../parts/action.tsx'
import { Allowed } from '../../parts/allowed.tsx'
import { Empty } from '../../parts/empty.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Page } from '../../parts/page.tsx'
import { actionsColumn, type Column, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'
import { UsedBy } from '../../parts/used-by.tsx'
import { PruneImages } from './prune.tsx'
import { shortImageId } from './prune-preview.ts'
import { endedPulls, PullImage, PullStatus } from './pull.tsx'

/** An image as returned by the cluster's Docker API. */
interface Image {
  readonly Id: string
  readonly RepoTags: readonly string[] | null
  readonly Size: number
  readonly Created: number
  readonly Nodes?: readonly string[]
}

/** As in `docker images`, an image has one row for each tag. */
interface Row extends Image {
  /** The tag, or the short ID of an untagged image. */
  readonly name: string
  readonly isTagged: boolean
}

async function listImages(): Promise<{ readonly rows: readonly Row[]; readonly warning: string }> {
  const response = await apiResponse('/api/docker/images/json')
  const rows = ((await response.json()) as readonly Image[]).flatMap((image): Row[] => {
    const tags = (image.RepoTags ?? []).filter(tag => !tag.startsWith('<none>'))
    if (tags.length === 0) return [{ ...image, name: shortImageId(image.Id), isTagged: false }]
    return tags.map(name => ({ ...image, name, isTagged: true }))
  })
  return {
    rows: rows.toSorted(
      (a, b) => Number(b.isTagged) - Number(a.isTagged) || naturalCompare(a.name, b.name),
    ),
    warning: response.headers.get('skein-warning') ?? '',
  }
}

function nodesText({ Nodes: names = [] }: Row): string {
  return names.length > 1 && names.length === nodes.value.length
    ? 'All'
    : names.length > 4
      ? count(names.length, 'node')
      : names.join(', ')
}

function columns(reload: () => void): readonly Column<Row>[] {
  const byImage = Map.groupBy(services.value, ({ service }) =>
    shortName(service.spec?.task?.container?.image.split('@')[0] ?? ''),
  )
  const usersOf = ({ name }: Row): readonly string[] =>
    (byImage.get(name) ?? []).map(view => view.name)
  return [
    {
      head: 'Name',
      cell: ({ name, isTagged }) => (
        <>
          <code>{name}</code>
          {!isTagged && (
            <>
              {' '}
              <span class="badge">untagged</span>
            </>
          )}
        </>
      ),
      sort: ({ name }) => name,
      className: 'words',
    },
    {
      head: 'Services',
      cell: row => usersOf(row).length > 0 && <UsedBy services={usersOf(row)} />,
      isExtra: true,
      className: 'words',
    },
    { head: 'Nodes', cell: row => <span title={row.Nodes?.join(', ')}>{nodesText(row)}</span> },
    { head: 'Size', cell: row => size(row.Size), sort: row => -row.Size, className: 'number' },
    {
      head: 'Created',
      cell: row => <Ago atMs={row.Created * 1_000} />,
      sort: row => -row.Created,
      isExtra: true,
    },
    actionsColumn(
      row =>
        may('images') && usersOf(row).length === 0 && <RemoveImage name={row.name} done={reload} />,
    ),
  ]
}

export function Images() {
  const { data, error, isBusy, run: reload } = useQuery(listImages, [endedPulls.value])
  const [filter, setFilter] = useState('')
  const wanted = filter.trim().toLowerCase()
  return (
    <Page
      title="Images"
      lead="The images on all nodes"
      actions={
        <>
          <Allowed right="deploy" stacks="any">
            <PullImage isPrimary />
          </Allowed>
          <Allowed right="images">
            <PruneImages done={reload} />
          </Allowed>
        </>
      }
    >
      <PullStatus />
      <div class="tools">
        <input
          type="search"
          aria-label="Filter images"
          placeholder="Filter by name"
          value={filter}
          onInput={event => setFilter(event.currentTarget.value)}
        />
        <button type="button" class="quiet" disabled={isBusy} onClick={reload}>
          Refresh
        </button>
      </div>
      {error !== '' && <p class="error">Failed to list the images: {error}</p>}
      {data?.warning && <p class="soft">The list is incomplete: {data.warning}</p>}
      {!data && error === '' && <Loading what="images" />}
      {data && (
        <Table
          label="Images"
          columns={columns(reload)}
          rows={data.rows.filter(({ name }) => name.toLowerCase().includes(wanted))}
          keyOf={row => row.Id + row.name}
          empty={
            data.rows.length > 0 ? (
              'No image matches the filter.'
            ) : (
              <Empty icon={Disc3} actions={<PullImage />} command="skein image pull IMAGE">
                No node has an image yet. Nodes pull images when they start tasks.
              </Empty>
            )
          }
        />
      )}
    </Page>
  )
}

function RemoveImage({ name, done }: { readonly name: string; readonly done: () => void }) {
  return (
    <RemoveAction
      name={name}
      command={commandLine('docker image rm', {}, name)}
      remove={async () => {
        // Reload after a failure too, because the image may have been removed from some nodes.
        await apiRequest('DELETE', `/api/docker/images/${name}`).finally(done)
      }}
    >
      <p>
        The image is removed from every node on which no container uses it. If it has other tags,
        only this tag is removed.
      </p>
    </RemoveAction>
  )
}
