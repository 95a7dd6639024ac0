// Docker Compose commands for one project, and the project's files. The commands run on both a
// single Docker Engine and the cluster.
import type { RunResult } from '../../lab/run.ts'
import type { ComparedCommand } from './side-by-side.ts'
import { normalised } from './swarm.ts'

/**
 * A project with two built services, two named volumes, health checks, `depends_on`, two networks
 * and three kinds of ports. Tests modify it through environment variables.
 */
export const PROJECT: Readonly<Record<string, string>> = {
  'compose.yml': `name: shop
services:
  web:
    build: { context: web, args: { TEXT: "\${TEXT:-one}" } }
    image: \${REGISTRY}/shop/web:1
    command: web 80
    init: true
    environment: { GREETING: "\${GREETING:-hello}" }
    ports: ["8090:80", "127.0.0.1:8091:80/tcp", "81"]
    volumes: [cache:/cache]
    networks: [front, back]
    depends_on: { store: { condition: service_healthy } }
    healthcheck: { test: curl -sf localhost/text, interval: 5s, start_interval: 300ms, start_period: 20s }
    stop_grace_period: 2s
    develop: { watch: [{ action: sync, path: web/page, target: /www/page }] }
  store:
    build: store
    image: \${REGISTRY}/shop/store:1
    volumes: [data:/data]
    networks: [back]
    healthcheck: { test: [CMD, redis-cli, ping], interval: 5s, start_interval: 300ms, start_period: 20s }
    restart: unless-stopped
    stop_grace_period: 20s
  tool:
    image: skein/tools:1
    profiles: [tools]
    command: echo a tool
networks: { front: {}, back: {} }
volumes: { data: {}, cache: {} }
`,
  'web/Dockerfile': `FROM skein/tools:1
ARG TEXT
RUN echo $TEXT > /www/text
COPY page /www/page
`,
  'web/page': 'a page\n',
  'store/Dockerfile': 'FROM skein/redis:7\nLABEL kind=store\n',
  'bad.yml': 'services: { web: { image: a, port: 80 } }\n',
}

const EXEC = 'docker compose exec -T web'
const STORE_ADDRESS = 'docker compose exec -T store hostname -i'
const PS = `docker ps -a --no-trunc --format '{{.ID}}' --filter label=com.docker.compose.project=shop | sort`

/** The commands run in this order, following a user's typical workflow with the project. */
export const COMPOSE_LINES: readonly ComparedCommand[] = [
  // Commands that parse the Compose file.
  ['docker compose version'],
  ['docker compose config'],
  ['docker compose config --services'],
  ['docker compose config --images'],
  ["docker compose config --hash '*'"],
  ['docker compose -f bad.yml config'],
  ['docker compose -f none.yml up -d'],
  ['docker compose up -d nosuch'],
  ['docker compose ps'],
  ['docker compose exec -T web true'],
  // Images.
  ['docker compose build'],
  ['docker compose build store'],
  ['docker compose build --quiet --build-arg TEXT=one web'],
  ['docker login -u goose --password-stdin $REGISTRY <<< $PASSWORD 2> /dev/null'],
  ['docker compose push -q'],
  ['docker rmi $REGISTRY/shop/web:1 $REGISTRY/shop/store:1 > /dev/null'],
  ['docker compose pull'],
  ['docker compose pull nosuch'],
  // Create the containers first, then start them in a separate step.
  ['docker compose create'],
  ["docker compose ps -a --format '{{.Name}} {{.State}} {{.Service}}'"],
  ['docker compose start store'],
  ['docker compose up -d --wait'],
  [`${PS} > before`],
  ['docker compose up -d'],
  [`${PS} | cmp - before`],
  // Commands that list and inspect the project's objects.
  ['docker compose ps'],
  ['docker compose ps -q | wc -l'],
  ['docker compose ps --services --status running'],
  ['docker compose ps --format json web'],
  ['docker compose ls'],
  ['docker compose ls --format json'],
  ['docker compose images'],
  ['docker compose volumes'],
  ["docker compose volumes --format '{{.Name}} {{.Driver}}'"],
  ['docker compose port web 80'],
  ['docker compose port web 82 2> /dev/null'],
  // Health checks add processes, and make httpd fork, so only the main processes are compared.
  ["docker compose top | grep 'CMD\\|redis-server\\|web 80'"],
  ["docker compose stats --no-stream --format '{{.Name}} {{.PIDs}}'"],
  ['docker compose stats --no-stream web'],
  ['docker compose logs web'],
  ['docker compose logs --no-log-prefix --tail 1 web'],
  ['docker compose logs -t --no-color --tail 1 web'],
  ['curl -sf localhost:8090/text [::1]:8090/text localhost:8091/page'],
  // Commands that run inside containers.
  [`${EXEC} sh -c 'echo $GREETING; cat /www/text'`],
  [`${EXEC} redis-cli -h store set answer 42`],
  [`${EXEC} sh -c 'exit 7'`],
  [`${EXEC} nosuch-program`],
  [`docker compose exec -T -e A=b -w /tmp -u 1 web sh -c 'echo $A; pwd; id -u'`],
  [`docker compose exec -T web cat`, 'through and back'],
  ['docker compose run --rm -T tool'],
  ["docker compose run --rm -T -e A=b web sh -c 'echo $A; exit 3'"],
  ['docker compose run --rm -T --no-deps store redis-cli -h store get answer'],
  ['echo copied > file; docker compose cp file web:/tmp/file'],
  [`${EXEC} cat /tmp/file`],
  ['docker compose cp web:/www/text text; cat text'],
  ['docker compose cp web:/nosuch .'],
  // Test `compose watch`, which copies a changed file into the container. Compose syncs only after
  // a quiet period, so the file is rewritten only if the watcher missed the previous write.
  [
    `docker compose watch --no-up > /dev/null 2>&1 & sleep 1
for i in $(seq 8); do echo changed $i > web/page
  for j in $(seq 10); do sleep 0.5; ${EXEC} grep -so changed /www/page && break 2; done
done
kill %1; echo a page > web/page`,
  ],
  // Commands that update the project. Services that are not affected by a change keep their
  // containers.
  ['GREETING=bye docker compose up -d --wait'],
  [`GREETING=bye ${EXEC} sh -c 'echo $GREETING'`],
  ['TEXT=two docker compose up -d --build --quiet-build --wait'],
  [`${EXEC} cat /www/text`],
  // A recreated container keeps its address, which clients such as nginx have cached.
  [`${STORE_ADDRESS} > address; grep -c '^[0-9.]*$' address`],
  ['docker compose up -d --force-recreate --no-deps --wait store'],
  [`${STORE_ADDRESS} | cmp - address`],
  [`${EXEC} redis-cli -h "$(cat address)" ping`],
  [`${EXEC} redis-cli -h store get answer`],
  // Commands that stop and start containers.
  ['docker compose pause'],
  ["docker compose ps --format '{{.Name}} {{.State}}'"],
  ['docker compose unpause'],
  ['docker compose restart -t 1 store'],
  ['docker compose kill -s KILL web'],
  ["docker compose ps -a --format '{{.Name}} {{.State}} {{.ExitCode}}' web"],
  ['docker compose start web'],
  ['(sleep 3; docker compose kill web 2> /dev/null) & docker compose wait web'],
  ['docker compose rm -f web'],
  ['docker compose rm -f'],
  ['docker compose scale store=2'],
  ["docker compose ps --format '{{.Name}} {{.State}}'"],
  ['docker compose up -d --scale store=1 --no-deps store'],
  [
    `seen=$(mktemp); docker compose attach --no-stdin store > $seen &
for i in $(seq 50); do docker compose exec -T store sh -c 'echo told > /proc/1/fd/1'; grep -q told $seen && break; sleep 0.2; done
docker compose kill store 2> /dev/null; wait; grep -m 1 told $seen; rm $seen`,
  ],
  ['docker compose up -d --wait'],
  // An engine retains only its last 256 events, and health check events quickly push out older
  // ones. `--until 0s` means the start of the current second.
  [
    `since=$(date +%s.%N); docker compose restart -t 1 web 2> /dev/null
sleep 1
docker compose events --since $since --until 0s web | grep -oE 'container (die|kill|restart|start|stop)' | sort -u`,
  ],
  // Removal.
  ['docker compose stop'],
  ['docker compose down'],
  ["docker volume ls --format '{{.Name}}' | grep shop_"],
  ["docker network ls --format '{{.Name}}' | grep shop_"],
  ['docker compose up -d --wait'],
  [`${EXEC} redis-cli -h store get answer`],
  // Compose removes tagged and dangling images concurrently, so its messages vary on any engine.
  ['docker compose --progress quiet down -v --rmi all'],
  ["docker images --format '{{.Repository}}' | grep -c shop/"],
  ["docker volume ls --format '{{.Name}}' | grep shop_"],
  ["docker network ls --format '{{.Name}}' | grep shop_"],
  ["docker ps -a --format '{{.Names}}' | grep shop"],
  ['docker compose down'],
  ['docker compose ls -a'],
]

/**
 * Matches the progress output of builds and pulls, except for the names of build steps. This output
 * differs between the cluster and a single engine, because each node pulls separately.
 */
const PROGRESS = /^#\d+ (?!.*\] (?:FROM|RUN|COPY)).*$|^ (?:\w+: )?[0-9a-f]{12} .*$/gm
/** Matches an automatically assigned published port in JSON output. */
const CHOSEN_PORT = /(?<="PublishedPort":)3\d{4}/g
/** Matches measured values, which differ from run to run. */
const MEASURED = /(?<=\s)[\d.]+[\d.:%kKMGiB]*/g

/**
 * Normalizes a command's output and sorts its parts, because containers are created in parallel and
 * labels have no fixed order.
 */
export function shown(line: string, { stdout, stderr }: RunResult): string {
  const said = `${stdout}\n${stderr}`
    .replace(PROGRESS, '')
    .replace(/^#\d+ \[[^\]]*\]/gm, '#')
    .replace(CHOSEN_PORT, '<port>')
  const text = normalised(said.replace(/\b[0-9a-f]{12}\b/g, '<id>'))
  return (
    (/docker compose (?:top|stats)/.test(line) ? text.replace(MEASURED, 'N') : text)
      .split(/[\n,"]/)
      .map(part => part.trim())
      // BuildKit prints a step's name again when its output resumes after an interruption.
      .filter((part, i, all) => part !== '' && !(part.startsWith('#') && all.indexOf(part) < i))
      .toSorted()
      .join('\n')
  )
}
