import { render } from 'preact'
import { App } from './app.tsx'
import { openFeed } from './live/store.ts'
import { identityOf, initSession, currentUser } from './live/session.ts'
import { refusePastedLines } from './parts/pasted-lines.ts'

refusePastedLines()
render(<App />, document.body)
await initSession()
if (currentUser.value) openFeed(identityOf(currentUser.value))
