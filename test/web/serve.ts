// Serves the console with a simulated cluster that needs no Docker Engine:
// node --conditions=development test/web/serve.ts
import { addContainers } from './simulated-containers.ts'
import { Harbour } from './harbour.ts'
import { portOf, serveHarbour } from './served.ts'

const harbour = await Harbour.start()
await addContainers(harbour)
const server = await serveHarbour(harbour, Number(process.argv[2] ?? 8080))
process.stdout.write(`http://127.0.0.1:${portOf(server)}\n`)
