// Goal: a crash summary shows the error, wherever the runtime prints it.
// Method: pass in the endings of typical failed programs. `>` marks the expected line.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { errorExcerpt, lastLinesWithError } from '../../../services/logs/crash-output.ts'
import { crashText } from '../../../services/task/crash.ts'

const ENDINGS: Readonly<Record<string, string>> = {
  Node: `node:internal/process/promises:391
    triggerUncaughtException(err, true /* fromPromise */);
    ^
>Error: connect ECONNREFUSED 10.0.1.5:5432
    at TCPConnectWrap.afterConnect [as oncomplete] (node:net:1611:16) {
  errno: -111,
  code: 'ECONNREFUSED'
}
Node.js v20.11.1`,
  'Node under npm': `>Error: Cannot find module 'express'
Require stack:
- /app/index.js
    at Module._resolveFilename (node:internal/modules/cjs/loader:1145:15) {
  requireStack: [ '/app/index.js' ]
}
Node.js v20.11.1
npm error Lifecycle script \`start\` failed with error:
npm error code 1
npm error path /app
npm error command sh -c node index.js`,
  Python: `Traceback (most recent call last):
  File "/app/main.py", line 3, in <module>
    url = os.environ["DATABASE_URL"]
>KeyError: 'DATABASE_URL'`,
  SQLAlchemy: `>sqlalchemy.exc.OperationalError: (sqlite3.OperationalError) no such table: users
[SQL: SELECT 1 FROM users]
(Background on this error at: https://sqlalche.me/e/20/e3q8)`,
  Java: `Exception in thread "main" java.lang.IllegalStateException: startup failed
\tat com.example.App.main(App.java:12)
>Caused by: java.net.UnknownHostException: db
${'\tat java.base/java.net.Socket.connect(Socket.java:751)\n'.repeat(60)}\t... 12 more`,
  Go: `>panic: runtime error: invalid memory address or nil pointer dereference
[signal SIGSEGV: segmentation violation code=0x1 addr=0x0 pc=0x48f2b6]
goroutine 1 [running]:
main.(*Server).start(0x0, {0x4b8a40, 0xc000012345})
\t/src/server.go:21 +0x16
main.main()
\t/src/main.go:9 +0x1d
exit status 2`,
  Ruby: `>/app/config.rb:4:in \`fetch': key not found: "SECRET" (KeyError)
\tfrom /app/config.rb:4:in \`<main>'`,
  nginx: `>nginx: [emerg] bind() to 0.0.0.0:80 failed (98: Address already in use)
2026/01/02 10:00:03 [emerg] 1#1: still could not bind()
nginx: [emerg] still could not bind()`,
  Postgres: `>2026-01-02 10:00:00.120 UTC [1] FATAL:  database files are incompatible with server
2026-01-02 10:00:00.120 UTC [1] DETAIL:  The data directory was initialized by PostgreSQL version 15.
2026-01-02 10:00:00.121 UTC [1] LOG:  database system is shut down`,
  'Postgres image': `>Error: Database is uninitialized and superuser password is not specified.
       You must specify POSTGRES_PASSWORD to a non-empty value for the
       superuser.`,
  'own last words': `Error: cache is cold, continuing
>the license has expired`,
}

for (const [name, ending] of Object.entries(ENDINGS))
  t.test(name, async t => {
    const marked = ['ERROR an earlier request failed', 'listening', ...ending.split('\n')]
    const error = marked.find(line => line.startsWith('>'))?.slice(1) ?? ''
    const lines = marked.map(line => line.replace(/^>/, ''))
    const lastLogLines = lastLinesWithError(lines, 20)
    t.equal(lastLogLines.at(-1), lines.at(-1))
    t.ok(lastLogLines.length <= 20)
    const task = make(v1.Task, { status: { container: { exitCode: 1, lastLogLines } } })
    t.equal(crashText(task), `exit 1: ${error}`)
    t.ok(errorExcerpt(lastLogLines, 3).includes(error))
  })
