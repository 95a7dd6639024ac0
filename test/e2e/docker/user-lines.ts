// Everyday commands for a single Docker Engine, grouped as in scenarios.md, and the files that they
// use.
import type { ComparedCommand } from './side-by-side.ts'

const IMAGE = 'skein/tools:1'
const CURL_WHEN_UP = 'curl -s --retry 20 --retry-delay 1 --retry-all-errors'
const NAMES = "--format '{{.Names}}'"
const api = (path: string): string =>
  `curl -s --unix-socket \${DOCKER_HOST#unix://} http://x/${path}`

/**
 * Build files for the commands: a two-stage Dockerfile that uses every instruction, a build
 * argument and a secret, plus files that .dockerignore excludes.
 */
export const USER_FILES: Readonly<Record<string, string>> = {
  'all/Dockerfile': `ARG BASE=skein/tools:1
FROM \${BASE} AS made
SHELL ["/bin/sh", "-ec"]
WORKDIR /made
RUN --mount=type=secret,id=word cat /run/secrets/word > word
RUN --mount=type=cache,target=/cache echo cached > /cache/file
FROM \${BASE} AS last
ARG COLOUR=red
ENV COLOUR=\${COLOUR} PLACE=here
LABEL kind=all
COPY --from=made /made/word /word
COPY --chmod=600 . /context
ADD packed.tar /unpacked/
WORKDIR /context
RUN <<EOF
echo $COLOUR > colour
EOF
VOLUME /kept
EXPOSE 80 81/udp
USER 65534:65534
STOPSIGNAL SIGINT
HEALTHCHECK --interval=5s CMD true
ONBUILD RUN true
ENTRYPOINT ["echo", "entry"]
CMD ["point"]
`,
  'all/.dockerignore': 'left-out\n',
  'all/left-out': 'not in the image\n',
  'all/file': 'in the image\n',
  secret: 'a word\n',
  'docker-bake.hcl': `group "default" { targets = ["one", "two"] }
target "one" {
  dockerfile-inline = "FROM ${IMAGE}\\nRUN echo 1 > /which"
  tags = ["baked:1"]
}
target "two" {
  dockerfile-inline = "FROM ${IMAGE}\\nRUN echo 2 > /which"
  tags = ["baked:2"]
}
`,
  env: 'A=from a file\nB=two\n',
  // Replaces ssh with a script that runs the command locally, as if on a host called `far`.
  ssh: `#!/bin/sh
unset DOCKER_HOST
words="$*"
exec sh -c "exec \${words#*-- far }"
`,
}

/** Commands, grouped as in scenarios.md. Each group removes the objects that it creates. */
export const USER_LINES: Readonly<Record<string, readonly ComparedCommand[]>> = {
  A: [
    ["docker version --format '{{.Server.Os}}/{{.Server.Arch}}'"],
    ["docker info --format '{{.OSType}} {{.Architecture}}'"],
    [
      `chmod +x ssh; PATH=\${PATH%%:*}:$PWD:\${PATH#*:}; docker -H ssh://far\${DOCKER_HOST#unix://} run --rm ${IMAGE} echo over ssh`,
    ],
    [`docker run -d --name look --label a=b -p 3344:80 ${IMAGE} web | wc -c`],
    [`docker ps -l ${NAMES}; docker ps -n 1 ${NAMES}; docker ps -aq --no-trunc | wc -c`],
    ["docker ps --filter name=look --filter label=a=b --format '{{.Names}} {{.State}} {{.Ports}}'"],
    ["docker ps --size --filter name=look --format '{{.Size}}' | grep -c virtual"],
    ["docker images --format '{{.Repository}}:{{.Tag}} {{.Size}}' skein/tools | sort"],
    [
      'docker images -q --no-trunc skein/tools | wc -l; docker images -a --digests | grep -c skein/',
    ],
    ["docker inspect -f '{{.Name}} {{.State.Status}} {{json .Mounts}}' look"],
    ["docker inspect -s --type container -f '{{json .SizeRootFs}}' look | wc -c"],
    [
      "docker top look -o pid,comm | tr -d '0-9 '; docker stats --no-stream --format '{{.Name}}' look; docker port look",
    ],
    ['docker logs --tail 20 --since 10m look | cut -d " " -f 1-5; docker logs --until 10m look'],
    ['read -r line < <(timeout 60 docker logs -f -t look); kill $!; echo $line | wc -w'],
    [
      "docker network inspect -f '{{(index .IPAM.Config 0).Subnet}} {{range .Containers}}{{.Name}}{{end}}' bridge",
    ],
    ['docker diff look'],
    ["docker events --since 10m --until 0s --filter container=look --format '{{.Action}}'"],
    ['curl -s localhost:3344/cgi-bin/whoami | cut -d " " -f 2; docker rm -f look'],
  ],
  B: [
    [`docker run --rm ${IMAGE} echo hello; docker run --rm ${IMAGE} sh -c 'exit 9'`],
    [`docker run -d --name ended ${IMAGE} true > /dev/null; docker wait ended`],
    [`docker ps -a --filter name=ended --format '{{.Status}}'; docker rm ended`],
    // Detaching with the key sequence leaves the container running. The keys are resent until they
    // take effect.
    [
      `docker run -dit --name tty ${IMAGE} sh > /dev/null; (sleep 1; echo 'echo a t""ty'; while sleep 1; do printf '\\x18x'; done) | timeout 60 script -qec "docker attach --detach-keys ctrl-x,x tty" /dev/null | grep -c '^a tty'; docker ps --filter name=tty ${NAMES}; docker rm -f tty`,
    ],
    [`script -qec "docker run -it --rm ${IMAGE} sh -c 'test -t 0 && exit 5'" /dev/null`],
    [
      `docker run -d --name ports -p 127.0.0.1:3401:80 -p 127.0.0.1::81 -p 3402:82 -p 83 -p 3403:84/udp ${IMAGE} web > /dev/null; docker port ports | sed 's/3[0-9]\\{4\\}$/open/'; ${CURL_WHEN_UP} localhost:3401/index.html | wc -l; docker rm -f ports`,
    ],
    [
      `docker run --rm -e C=three --env-file env --hostname me --add-host db:10.9.8.7 --dns 10.9.9.9 --user 7:8 --workdir /tmp --label x=y --init --read-only --tmpfs /t --shm-size 32m --ulimit nofile=99:99 --sysctl net.core.somaxconn=77 --cap-drop ALL --security-opt no-new-privileges --pids-limit 50 -m 64m --memory-swap 64m --cpus 0.5 --ipc private ${IMAGE} sh -c 'echo $A $B $C; hostname; pwd; id -u; id -g; grep -c db /etc/hosts; ulimit -n; cat /proc/sys/net/core/somaxconn; df -m /dev/shm | tail -1 | cut -c 1-60; grep CapEff /proc/self/status'`,
    ],
    [
      `docker create --name set --restart on-failure:3 --stop-signal SIGINT --stop-timeout 3 --health-cmd true --health-interval 5s --log-driver json-file --log-opt max-size=1m --device /dev/null --group-add 5 --privileged --cpu-shares 99 --oom-score-adj 9 ${IMAGE} > /dev/null; docker inspect -f '{{json .HostConfig.RestartPolicy}} {{.Config.StopSignal}} {{.Config.StopTimeout}} {{json .Config.Healthcheck}} {{json .HostConfig.LogConfig}} {{json .HostConfig.Devices}} {{.HostConfig.GroupAdd}} {{.HostConfig.Privileged}} {{.HostConfig.CpuShares}} {{.HostConfig.OomScoreAdj}}' set`,
    ],
    ['docker update --restart always -m 128m --memory-swap 128m set'],
    ["docker inspect -f '{{.HostConfig.Memory}} {{.HostConfig.RestartPolicy.Name}}' set"],
    ['docker rename set sat; docker rm sat set'],
    [
      `docker run -d --name use -v here:/here -v /there -v $PWD/env:/env:ro ${IMAGE} sleep 1000 > /dev/null; docker exec use sh -c 'cat /env; echo kept > /here/f; touch /env'`,
    ],
    [`docker run --rm --volumes-from use:ro ${IMAGE} sh -c 'cat /here/f; touch /here/g'`],
    [
      "docker inspect -f '{{range .Mounts}}{{.Type}} {{.Destination}} {{.RW}};{{end}}' use | tr ';' '\\n' | sort",
    ],
    ['docker exec -u 2 -w /tmp -e D=4 use sh -c "id -u; pwd; echo \\$D"; docker exec -d use true'],
    ['docker stop -t 0 use; docker start use; docker restart -t 0 use; docker pause use'],
    [
      'docker unpause use; docker kill -s USR2 use; docker kill use; docker wait use; docker start use',
    ],
    [
      'tar -c env | docker cp - use:/tmp; docker cp use:/tmp/env - | tar -t; docker cp -L env use:/e',
    ],
    [
      'docker commit -m said -a me -c "CMD cat /e" use kept:1 | cut -c 1-7; docker run --rm kept:1; docker rmi -f kept:1 > /dev/null',
    ],
    [
      'docker rm -f use; docker run --rm -v here:/here skein/tools:1 cat /here/f; docker volume rm here',
    ],
  ],
  C: [
    [
      `docker tag ${IMAGE} user:1; docker history -q user:1 | wc -l; docker save user:1 | tar -t | wc -l`,
    ],
    [
      'docker save user:1 -o image.tar; docker rmi user:1; docker load -i image.tar; docker rmi user:1',
    ],
    [
      `docker create --name out ${IMAGE} true > /dev/null; docker export out | docker import -c 'CMD echo imported' - in:1 | cut -c 1-7; docker rm out; docker run --rm in:1; docker rmi in:1 > /dev/null`,
    ],
    ['docker search --filter stars=3 redis > /dev/null 2>&1'],
    ['docker pull nosuch.invalid/a:1 2> /dev/null'],
    // Requesting another platform triggers a pull.
    [`docker run --rm --platform linux/arm64 ${IMAGE} true 2>&1 | grep -c 'Unable to find image'`],
    ['tar -cf all/packed.tar env'],
    [
      'docker build -q --secret id=word,src=secret --build-arg COLOUR=blue -t all:1 all | cut -c 1-7; docker run --rm all:1',
    ],
    [
      `docker run --rm -u 0 --entrypoint sh all:1 -c 'cat /word colour file /unpacked/env; ls; pwd; echo $COLOUR $PLACE'`,
    ],
    [
      "docker image inspect -f '{{json .Config.ExposedPorts}} {{.Config.User}} {{json .Config.Volumes}}' all:1",
    ],
    [
      'docker buildx build -q --target made --secret id=word,src=secret --output out all; cat out/made/word',
    ],
    [
      'docker buildx bake --progress quiet; docker run --rm baked:1 cat /which; docker run --rm baked:2 cat /which',
    ],
    [
      `DOCKER_BUILDKIT=0 docker build -q -t classic:1 - <<< 'FROM ${IMAGE}' 2> /dev/null | cut -c 1-7`,
    ],
    ['docker rmi -f all:1 baked:1 baked:2 classic:1 > /dev/null'],
  ],
  D: [
    ['docker volume create --label a=b kept; docker volume ls -q --filter label=a=b'],
    ["docker volume inspect -f '{{.Name}} {{.Driver}} {{.Scope}} {{json .Labels}}' kept"],
    [
      `docker run --rm -v kept:/data skein/redis:7 sh -c 'redis-server --version | cut -c 1-5 > /data/f'`,
    ],
    [`docker run --rm -v kept:/data ${IMAGE} cat /data/f`],
    ['docker volume rm kept; docker volume prune -af --filter label=a=b'],
    [
      `empty=$(docker volume create --label a=c); used=$(docker volume create --label a=c); docker run --rm -v $used:/data ${IMAGE} touch /data/f; docker volume inspect -f '{{json .Labels}}' $empty $used; docker volume prune -f --filter label=a=c | grep -c -e $empty -e $used; docker volume ls -q --filter label=a=c`,
    ],
  ],
  E: [
    [
      'docker network create --driver bridge --subnet 192.168.64.0/20 --gateway 192.168.64.1 my_net > /dev/null',
    ],
    ["docker network inspect -f '{{.Name}} {{json .IPAM.Config}} {{.Internal}}' my_net"],
    [
      `docker run -d --name net1 --network my_net --network-alias other ${IMAGE} sleep 1000 > /dev/null; docker run -d --name net2 --network my_net --ip 192.168.64.9 ${IMAGE} sleep 1000 > /dev/null; docker exec net2 ping -q -c 3 net1 | grep received; docker exec net1 ping -q -c 1 net2.my_net | head -1; docker exec net2 ping -q -c 1 other | grep received`,
    ],
    [
      `docker run -d --name late ${IMAGE} sleep 1000 > /dev/null; docker network connect --link net1:pal my_net late; docker exec late ping -q -c 1 net1 | grep received; docker exec late ping -q -c 1 pal | grep received; docker exec net1 ping -q -c 1 late | grep received; docker exec late ls /sys/class/net`,
    ],
    [
      'docker network disconnect my_net late; docker exec late ls /sys/class/net; docker network disconnect my_net late',
    ],
    [
      `docker run --rm --network none ${IMAGE} ls /sys/class/net; docker run --rm --network host -p 99:99 ${IMAGE} hostname 2>&1 | grep -c .`,
    ],
    [
      `docker run --rm --network container:net2 ${IMAGE} ip -4 -o addr show eth0 | grep -o '192.168.[0-9./]*'`,
    ],
    [`docker run --rm --link late:friend ${IMAGE} ping -q -c 1 friend | grep received`],
    [
      'docker network rm my_net 2> /dev/null; docker rm -f net1 net2 late; docker network rm my_net',
    ],
    [
      `docker network create plain > /dev/null; docker run -d --name linker --network plain --link target:pal ${IMAGE} sleep 1000 > /dev/null; docker exec linker ping -c 1 pal`,
    ],
    ...['first', 'recreated'].map(
      (text): ComparedCommand => [
        `docker rm -f target 2> /dev/null > /dev/null; docker run -d --name target --network plain ${IMAGE} sh -c 'echo ${text} > /www/who; web' > /dev/null; docker exec linker sh -c 'for i in 1 2 3 4 5; do wget -q -O - pal/who pal.plain/who && break; sleep 1; done; grep -c pal /etc/hosts'`,
      ],
    ),
    [
      `gateway=$(docker network inspect -f '{{(index .IPAM.Config 0).Gateway}}' plain); echo \${gateway##*.}; for name in linker target; do docker exec $name ping -q -c 1 $gateway | grep received; done; docker rm -f linker target`,
    ],
    [`${api('networks')} | grep -o '"Name":"bridge"[^}]*' | grep -c Gateway`],
    ['docker network prune -f --filter until=1h; docker network ls --filter name=plain -q | wc -l'],
    ['docker system prune -f --filter until=87600h; docker network prune -f --filter until=never'],
    ['docker network prune -f --filter until=0s | grep -x plain'],
    // On the cluster, the containers run on two nodes. A plain engine treats the constraint as an
    // ordinary environment variable.
    [
      `docker run -d --name my-db -h dbhost -e constraint:node==h1 -e A=a=b -e B=theirs --expose 53/udp --expose 7000-7001 --expose 9000-9002 -p 3355:80 ${IMAGE} web > /dev/null; docker ps --filter name=my-db --format '{{.Ports}}'; docker ps --filter expose=7001 --format '{{.Names}}'`,
    ],
    [
      `docker run --name user -e constraint:node==h3 -e SQL_DB_ENV_B=mine --link my-db:sql-db ${IMAGE} sh -c 'env | grep ^SQL_DB | grep -v constraint | sort; for name in sql-db dbhost my-db $SQL_DB_PORT_80_TCP_ADDR; do ping -q -c 1 $name | grep received; done'`,
    ],
    [
      `docker inspect -f '{{range .Config.Env}}{{println .}}{{end}}{{.HostConfig.ExtraHosts}} {{.HostConfig.Links}}' user | sort; docker rm -f user my-db`,
    ],
    [
      'docker network ls --filter name=my_net -q; docker network prune -f; docker network rm my_net',
    ],
  ],
}
