// The containerized daemon of host-programs.e2e.test.ts. It starts the programs and exits.
import { copyFileSync, writeFileSync } from 'node:fs'
import { hostCommands as commands } from '../../agent/tools/commands.ts'
import { HelperProgram, startHelper } from '../../daemon/process/helper.ts'
import { installHostPrograms } from '../../daemon/process/host-programs.ts'
import { HostHaproxy } from '../../daemon/proxy/process.ts'
import { systemClock as clock } from '../../runtime/clock.ts'
import { jsonLog } from '../../runtime/log.ts'
import { systemPrivateFiles as files } from '../../runtime/private-files.ts'
import { bundleHelper } from './helper-bundles.ts'

const [programDir, dir, haproxy] = ['/run/image', '/run/skein/proxy', '/run/image/haproxy']
const config = { hostRoot: '/proc/1/root', dataDir: '/run/data', runDir: '/run/skein', haproxy }
copyFileSync('/usr/sbin/haproxy', haproxy)
bundleHelper('check-passwords.ts', `${programDir}/check-passwords.js`)
bundleHelper('relay/main.ts', `${programDir}/port-relay.cjs`)
const installed = await installHostPrograms(config, programDir, jsonLog('warn'))
// The test has no cgroup of its own to leave.
const hostPrograms = installed && { ...installed, release: () => undefined }
const proxy = new HostHaproxy({ clock, commands, files, dir, program: haproxy, hostPrograms })
await proxy.inspect()
writeFileSync(
  `${dir}/haproxy.cfg`,
  `frontend web
  mode http
  timeout client 5s
  bind ${dir}/web.sock
  http-request return content-type text/plain string ${process.argv[2]}
`,
)
await proxy.start()
await proxy.keepPasswordChecker(['$5$'])
const relay = new HelperProgram({ config, stateDir: dir, programDir, hostPrograms }, 'port-relay')
await startHelper(relay.spawn())
process.exit(0)
