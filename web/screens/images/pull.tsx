// Pulls an image on all or some nodes. The pull continues while the user visits other pages.
import { signal } from '@preact/signals'
import { Download } from 'lucide-preact'
import { messageOf } from '../../../runtime/errors.ts'
import { textLines } from '../../../runtime/text-lines.ts'
import {
  type NodePull,
  type PullLine,
  PullProgress,
  pullPath,
} from '../../../services/docker/images/pull-progress.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { registryHost } from '../../../services/spec/image.ts'
import { apiResponse } from '../../live/call.ts'
import { commandLine } from '../../model/command-line.ts'
import { count, size } from '../../model/text.ts'
import { Action } from '../../parts/action.tsx'
import { Button } from '../../parts/button.tsx'
import { CheckInput, TextInput, useDraft } from '../../parts/inputs.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { readyNodes } from '../volumes/volume-actions.tsx'

const HUB = 'https://index.docker.io/v1/'
const REDRAW_MS = 250

interface Pull {
  readonly image: string
  readonly nodes: readonly NodePull[]
  readonly error: string
  /** Undefined once the pull has ended. */
  readonly cancel?: () => void
}

const pull = signal<Pull | undefined>(undefined)
/** The number of pulls that have ended. */
export const endedPulls = signal(0)

async function runPull(
  image: string,
  path: string,
  headers: Record<string, string>,
): Promise<void> {
  const progress = new PullProgress()
  const controller = new AbortController()
  const show = (): void => {
    pull.value = { image, nodes: progress.nodes, error: '', cancel: () => controller.abort() }
  }
  show()
  const timer = setInterval(show, REDRAW_MS)
  let error = ''
  try {
    const response = await apiResponse(`/api/docker${path}`, {
      method: 'POST',
      headers,
      signal: controller.signal,
    })
    for await (const text of textLines(chunksOf(response)))
      progress.add(JSON.parse(text) as PullLine)
  } catch (thrown) {
    error = controller.signal.aborted ? 'the pull was cancelled' : messageOf(thrown)
  }
  clearInterval(timer)
  pull.value = {
    image,
    nodes: progress.nodes.filter(({ state }) => error === '' || state !== 'pulling'),
    error,
  }
  endedPulls.value++
}

/** Safari cannot iterate over a ReadableStream. */
async function* chunksOf({ body }: Response): AsyncGenerator<Uint8Array, void, undefined> {
  const reader = body?.getReader()
  for (let next = await reader?.read(); next?.done === false; next = await reader?.read())
    yield next.value
}

/** Encodes credentials as Docker Engine expects them: JSON in padded base64url. */
function authHeader(image: string, username: string, password: string): Record<string, string> {
  const json = JSON.stringify({ username, password, serveraddress: registryHost(image) || HUB })
  const base64 = btoa(String.fromCharCode(...new TextEncoder().encode(json)))
  return { 'x-registry-auth': base64.replaceAll('+', '-').replaceAll('/', '_') }
}

export function PullImage({ isPrimary = false }: { readonly isPrimary?: boolean }) {
  const { form, fields } = useDraft({
    image: '',
    isEverywhere: true,
    nodes: [] as readonly string[],
    isPrivate: false,
    username: '',
    password: '',
  })
  const image = form.image.trim()
  const username = form.username.trim()
  const ready = readyNodes()
  const nodes = form.isEverywhere ? [] : ready.filter(name => form.nodes.includes(name))
  const login = commandLine(
    'docker login',
    { '--username': username || 'USER' },
    ...[registryHost(image)].filter(Boolean),
  )
  const command = commandLine(
    'skein image pull',
    { '--with-registry-auth': form.isPrivate },
    image || 'IMAGE',
    ...nodes,
  )
  return (
    <Action
      label="Pull image"
      title="Pull an image"
      verb="Pull"
      icon={Download}
      isPrimary={isPrimary}
      disabled={pull.value?.cancel !== undefined}
      command={form.isPrivate ? `${login} && ${command}` : command}
      run={async () => {
        if (!form.isEverywhere && nodes.length === 0) throw new Error('select at least one node')
        void runPull(
          image,
          pullPath(image, nodes),
          form.isPrivate ? authHeader(image, username, form.password) : {},
        )
        return `${image}: pull started`
      }}
    >
      <TextInput label="Image" required placeholder="nginx:1.27" {...fields.image} />
      <CheckInput label="Pull on all nodes" {...fields.isEverywhere} />
      {!form.isEverywhere && (
        <fieldset>
          <legend>Nodes</legend>
          {ready.map(name => (
            <CheckInput
              key={name}
              label={name}
              value={nodes.includes(name)}
              change={isOn =>
                fields.nodes.change(isOn ? [...nodes, name] : nodes.filter(other => other !== name))
              }
            />
          ))}
        </fieldset>
      )}
      <CheckInput
        label="Log in to the registry"
        hint="The credentials are used for this pull only and are not stored."
        {...fields.isPrivate}
      />
      {form.isPrivate && (
        <div class="input-pair">
          <TextInput label="User name" required {...fields.username} />
          <TextInput
            label="Password or token"
            required
            isSecret
            acceptsLines
            {...fields.password}
          />
        </div>
      )}
    </Action>
  )
}

const LOOKS = { pulling: 'starting', done: 'done', failed: 'failed' } as const

const COLUMNS: readonly Column<NodePull>[] = [
  { head: 'Node', cell: ({ node }) => node },
  {
    head: 'Status',
    cell: ({ state, status }) => <Status look={LOOKS[state]} text={status} />,
    className: 'words',
  },
  {
    head: 'Downloaded',
    cell: ({ node, state, downloadedBytes, totalBytes }) =>
      state === 'pulling' && totalBytes > 0 ? (
        <>
          <progress aria-label={`Download on ${node}`} value={downloadedBytes / totalBytes} />{' '}
          {size(downloadedBytes)} of {size(totalBytes)}
        </>
      ) : (
        downloadedBytes > 0 && size(downloadedBytes)
      ),
  },
]

function summaryOf({ nodes, error, cancel }: Pull): string {
  if (cancel) return 'Pulling…'
  if (error !== '') return `Not pulled: ${error}`
  const failed = nodes.filter(({ state }) => state === 'failed').length
  return `Pulled on ${count(nodes.length - failed, 'node')}${failed > 0 ? `, failed on ${failed}` : ''}`
}

/** Shows the running pull, or the result of the last one. */
export function PullStatus() {
  const current = pull.value
  if (!current) return null
  const { image, nodes, error, cancel } = current
  return (
    <Section
      title={`Pull of ${image}`}
      actions={
        <Button onClick={cancel ?? (() => (pull.value = undefined))}>
          {cancel ? 'Cancel' : 'Dismiss'}
        </Button>
      }
    >
      <p role="status" class={error === '' ? '' : 'error'}>
        {summaryOf(current)}
      </p>
      {nodes.length > 0 && (
        <Table
          label="Pull progress"
          columns={COLUMNS}
          rows={nodes.toSorted((a, b) => naturalCompare(a.node, b.node))}
          keyOf={({ node }) => node}
        />
      )}
    </Section>
  )
}
