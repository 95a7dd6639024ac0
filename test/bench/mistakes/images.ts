// Builds the application's images, and serves them from a registry on the outside host.
import { join } from 'node:path'
import { startRegistry } from '../../chaos/production/images.ts'
import { programPath } from '../../lab/install.ts'
import type { Lab } from '../../lab/lab.ts'
import { runOk } from '../../lab/run.ts'

const BUILD = `mkdir -p root/bin root/data root/www/cgi-bin && cd root
cp "$2" "$3" bin
for applet in $(bin/busybox --list); do [ -e bin/$applet ] || ln -s busybox bin/$applet; done
for tag in good crash late-crash errors; do
  tar -c . | docker import -c "ENV PATH=/bin FLAW=$tag" -c 'CMD ["app"]' - $1:$tag
  docker push -q $1:$tag
done`

/** @returns the repository, which has the tag `good` and one for each flaw */
export async function pushImages(lab: Lab): Promise<string> {
  const repository = `${await startRegistry(lab.client)}/app`
  const builder = lab.host('h1')
  const args = [repository, programPath('busybox') ?? '', join(import.meta.dirname, 'app')]
  const argv = builder.command(['bash', '-eo', 'pipefail', '-c', BUILD, 'build', ...args], '/opt')
  await runOk(argv, { env: builder.env(), timeoutMs: 120_000, title: 'building the images' })
  return repository
}
