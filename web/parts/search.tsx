// Fuzzy search over all pages and objects.
import { Search as SearchIcon } from 'lucide-preact'
import { useId, useState } from 'preact/hooks'
import { nameOf, nodeName } from '../../services/kinds/object-names.ts'
import { containers, projects } from '../live/containers.ts'
import { named, nodeNameOf, nodes, services, tables } from '../live/store.ts'
import { containerPath, projectPath } from '../model/containers.ts'
import { isWanted } from '../model/display-state.ts'
import { type SearchResult, find } from '../model/search.ts'
import { Dialog } from './action.tsx'
import { canOpenPage, NAVIGATION } from './navigation.ts'
import { clearWarnings } from '../live/warnings.ts'
import './search.css'

const SHOWN = 12

export function Search({ close }: { readonly close: () => void }) {
  const [text, setText] = useState('')
  const [at, setAt] = useState(0)
  const list = useId()
  const found = find(text, everything()).slice(0, SHOWN)
  const go = (one: SearchResult | undefined): void => {
    if (!one) return
    close()
    clearWarnings()
    location.hash = one.path
  }
  const press = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
    if (event.key === 'Enter') go(found[at])
    else if (step !== undefined) setAt((at + step + found.length) % Math.max(1, found.length))
    else return
    event.preventDefault()
  }
  return (
    <Dialog title="Search" close={close} className="find">
      <div class="query">
        <SearchIcon />
        <input
          type="text"
          role="combobox"
          aria-label="Search pages, services, tasks, nodes…"
          aria-expanded={found.length > 0}
          aria-controls={list}
          aria-activedescendant={found[at] && `${list}-${at}`}
          placeholder="Search pages, services, tasks, nodes…"
          autocomplete="off"
          spellcheck={false}
          value={text}
          onInput={event => {
            setText(event.currentTarget.value)
            setAt(0)
          }}
          onKeyDown={press}
        />
        <kbd>Esc</kbd>
      </div>
      <ul id={list} role="listbox" aria-label="Results">
        {found.map((one, index) => (
          <li
            key={one.path}
            id={`${list}-${index}`}
            role="option"
            aria-selected={index === at}
            onClick={() => go(one)}
          >
            {one.name} <span class="soft">{one.kind}</span>
          </li>
        ))}
      </ul>
      {found.length === 0 && <p class="soft">No results.</p>}
    </Dialog>
  )
}

function everything(): readonly SearchResult[] {
  const places = NAVIGATION.flatMap(([, links]) =>
    links.filter(canOpenPage).map(([name, path]) => ({ name, path, kind: 'page' })),
  )
  const tasks = [...tables.task.value.values()].filter(task => isWanted(task) && !task.standalone)
  return [
    ...places,
    ...services.value.map(({ id, name }) => ({ name, path: `/services/${id}`, kind: 'service' })),
    ...containers.value.map(view => ({
      name: view.name,
      path: containerPath(view),
      kind: 'container',
    })),
    ...projects.value.map(({ name }) => ({
      name,
      path: projectPath(name),
      kind: 'Compose project',
    })),
    ...nodes.value.map(node => ({ name: nodeName(node), path: `/nodes/${node.id}`, kind: 'node' })),
    ...tasks.map(({ id, name, nodeId }) => {
      const node = nodeNameOf(nodeId)
      return { name: name.replace(nodeId, node), path: `/tasks/${id}`, kind: `task on ${node}` }
    }),
    ...(['network', 'volume', 'secret', 'config'] as const).flatMap(kind =>
      named(kind).map(object => ({
        name: nameOf(object),
        path:
          kind === 'volume'
            ? `/volumes/${object.id}`
            : kind === 'config'
              ? '/secrets'
              : `/${kind}s`,
        kind,
      })),
    ),
  ]
}
