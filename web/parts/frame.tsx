// The navigation sidebar, with the connection status and the current user.
import { Menu, Search as SearchIcon } from 'lucide-preact'
import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { nameOf } from '../../services/kinds/object-names.ts'
import { usePath } from '../live/location.ts'
import { logOut, currentUser } from '../live/session.ts'
import {
  cluster,
  isLeaderless,
  isLoaded,
  connection,
  now,
  problemCount,
  version,
} from '../live/store.ts'
import { clearWarnings } from '../live/warnings.ts'
import { span } from '../model/time.ts'
import { lazy } from './lazy.tsx'
import { canOpenPage, NAVIGATION } from './navigation.ts'
import { Toast } from './toast.tsx'
import { Shape } from './shape.tsx'
import { Theme } from './theme.tsx'

const Search = lazy(() => import('./search.tsx').then(part => part.Search), null)
const Keys = lazy(() => import('./keys.tsx').then(part => part.Keys), null)
const otherManagers = () => import('./other-managers.tsx').then(part => part.OtherManagers)
const OtherManagers = lazy(otherManagers, null)

export function Frame({ children }: { readonly children: ComponentChildren }) {
  const [place] = usePath()
  const [isMenuOpen, setMenuOpen] = useState(false)
  const [dialog, setDialog] = useState<'keys' | 'search'>()
  // Close only this dialog, because another may have been opened since.
  const close = (which: typeof dialog): void =>
    setDialog(present => (present === which ? undefined : present))
  useEffect(() => setMenuOpen(false), [place])
  // Preload the search dialog, because users start typing immediately after pressing its shortcut.
  useEffect(() => void import('./search.tsx'), [])
  // Preload the failover links, because nothing can be loaded once the manager is lost.
  useEffect(() => void otherManagers(), [])
  useEffect(() => listenForKeys(setDialog), [])
  return (
    <>
      <a class="skip" href="#main" onClick={skip}>
        Skip to content
      </a>
      <header class={isMenuOpen ? 'side open' : 'side'}>
        <div class="top">
          <a class="brand" href="#/">
            <i class="logo" />
            <span>
              Skein <small>{nameOf(cluster.value)}</small>
            </span>
          </a>
          <button type="button" class="search" onClick={() => setDialog('search')}>
            <SearchIcon /> Search <kbd>Ctrl K</kbd>
          </button>
          <button
            type="button"
            class="menu"
            aria-expanded={isMenuOpen}
            aria-controls="places"
            onClick={() => setMenuOpen(!isMenuOpen)}
          >
            <Menu /> Menu
          </button>
        </div>
        <nav id="places" aria-label="Console">
          {NAVIGATION.filter(([, places]) => places.some(canOpenPage)).map(([heading, places]) => (
            <ul key={heading} aria-label={heading || 'Cluster at a glance'}>
              {heading !== '' && (
                <li class="heading" aria-hidden="true">
                  {heading}
                </li>
              )}
              {places.filter(canOpenPage).map(([text, path, , Icon]) => (
                <li key={path}>
                  <a href={`#${path}`} aria-current={isAt(place, path) ? 'page' : undefined}>
                    <Icon />
                    {text}
                    {path === '/' && problemCount.value > 0 && (
                      <span class="badge bad" aria-label={`${problemCount.value} problems`}>
                        {problemCount.value}
                      </span>
                    )}
                  </a>
                </li>
              ))}
            </ul>
          ))}
          <div class="foot">
            <div class="person">
              <Connection />
              <button type="button" class="quiet" onClick={() => setDialog('keys')}>
                Shortcuts <kbd>?</kbd>
              </button>
            </div>
            <Theme />
            <div class="person">
              <a href="#/account" title="Your password and tokens">
                {currentUser.value?.name}
              </a>
              <button type="button" class="quiet" onClick={() => void logOut()}>
                Log out
              </button>
            </div>
          </div>
        </nav>
      </header>
      {children}
      <Toast />
      <OutdatedNotice />
      {dialog === 'search' && <Search close={() => close('search')} />}
      {dialog === 'keys' && <Keys close={() => close('keys')} />}
    </>
  )
}

/** Maximum time allowed between the two key presses of a two-key shortcut. */
const PAIR_MS = 1_500
const TYPING = 'input, textarea, select, [contenteditable], .xterm'

/**
 * Installs the keyboard shortcuts and returns a function that removes them. In text inputs, only
 * Ctrl+K is active. Ctrl+K is also the only way to leave the shell, which captures all other keys.
 */
function listenForKeys(open: (dialog: 'keys' | 'search') => void): () => void {
  let pairMs = -PAIR_MS
  const press = (event: KeyboardEvent): void => {
    const isCommand = event.ctrlKey || event.metaKey
    const isFree =
      !isCommand &&
      !event.altKey &&
      !(event.target as Element).closest?.(TYPING) &&
      !document.querySelector('dialog[open]')
    const isSecond = performance.now() - pairMs < PAIR_MS
    pairMs = isFree && event.key === 'g' ? performance.now() : -PAIR_MS
    const [, path] =
      NAVIGATION.flatMap(([, places]) => places.filter(canOpenPage)).find(
        ([, , letter]) => isFree && isSecond && letter === event.key,
      ) ?? []
    if (path !== undefined) {
      clearWarnings()
      location.hash = path
    } else if (event.key === 'k' && isCommand) open('search')
    else if (isFree && event.key === '/') open('search')
    else if (isFree && event.key === '?') open('keys')
    else return
    event.preventDefault()
    event.stopPropagation()
  }
  // Use the capture phase to receive key presses before the terminal and the editor do.
  addEventListener('keydown', press, { capture: true })
  return () => removeEventListener('keydown', press, { capture: true })
}

/** Moves the focus without navigating, because the URL fragment is used for routing. */
function skip(event: Event): void {
  event.preventDefault()
  document.querySelector<HTMLElement>('#main h1')?.focus()
}

function isAt(place: string, path: string): boolean {
  if (place.startsWith('/new/')) return place === `/new${path}`
  if (place.startsWith('/projects/')) return path === '/stacks'
  if (/^\/(tasks|shell\/service)\//.test(place)) return path === '/services'
  return path === '/' ? place === '/' : place === path || place.startsWith(`${path}/`)
}

function OutdatedNotice() {
  const isLost = connection.value.state === 'lost'
  if (!isLoaded.value || !(isLost || isLeaderless.value)) return null
  return (
    <div class="said lost" role="alert">
      <p>
        {isLost ? 'The manager is not responding.' : 'This manager cannot reach a leader.'} Showing
        the last known state.
      </p>
      <OtherManagers wereProbed={isLost} />
    </div>
  )
}

function Connection() {
  const { state } = connection.value
  if (state === 'live' && isLeaderless.value)
    return (
      <p class="connection" role="status">
        <Shape look="waiting" /> No leader
      </p>
    )
  if (state === 'live')
    return (
      <p class="connection" title={`Transaction ${version.value}`}>
        <Shape look="running" /> Live
      </p>
    )
  const forMs = connection.value.state === 'lost' ? now.value - connection.value.sinceMs : 0
  return (
    <p class="connection" role="status">
      <Shape look="waiting" />
      {state === 'lost' ? `Disconnected for ${span(Math.max(0, forMs))}` : 'Connecting…'}
    </p>
  )
}
