# Two hubs that share a team's claims, and PostgreSQL with a standby that has each claim before it is granted.
# From a checkout of synapse-git: docker compose -f docs/reference/standby/compose.yaml up
# Then let a machine in:          docker compose -f docs/reference/standby/compose.yaml exec hub1 synapse-git team invite
# It has to find this machine under the names hub1 and hub2: put them into its /etc/hosts.
# If db1 is gone:                 docker compose -f docs/reference/standby/compose.yaml exec db2 pg_ctl promote

x-database: &database
  image: postgres:17
  environment: {POSTGRES_USER: synapse, POSTGRES_DB: synapse, POSTGRES_HOST_AUTH_METHOD: trust}

x-hub: &hub
  build:
    context: ../../..
    dockerfile_inline: |
      FROM python:3.15-slim
      RUN apt-get update && apt-get install -y --no-install-recommends git && useradd -m synapse
      COPY . /source
      RUN pip install --no-cache-dir '/source[team]'
      USER synapse
      WORKDIR /home/synapse
  restart: always

services:
  db1:
    <<: *database
    volumes: [db1:/var/lib/postgresql/data]
    configs: [{source: replication, target: /docker-entrypoint-initdb.d/replication.sh}]

  db2:
    <<: *database
    depends_on: [db1]
    user: postgres
    entrypoint: ["sh", "-c"]
    command:
      - |
        chmod 700 "$$PGDATA"
        until [ -s "$$PGDATA/PG_VERSION" ] || pg_basebackup -h db1 -U synapse -D "$$PGDATA" -R -c fast; do sleep 1; done
        exec postgres -c synchronous_standby_names=
    volumes: [db2:/var/lib/postgresql/data]

  hub1:
    <<: *hub
    hostname: hub1
    depends_on: [db2]
    ports: ["8731:8731"]
    volumes: [hub1:/home/synapse]
    command: >
      sh -c "[ -f .local/state/synapse-git/hub.toml ] || until synapse-git team init acme/api --listen hub1:8731 --journal $$JOURNAL; do sleep 1; done;
      synapse-git hub stop; exec synapse-git hub run"
    environment: &journal {JOURNAL: "postgresql://synapse@db1,db2/synapse"}

  hub2:
    <<: *hub
    hostname: hub2
    depends_on: [hub1]
    ports: ["8732:8732"]
    volumes: [hub2:/home/synapse]
    command: >
      sh -c "[ -f .local/state/synapse-git/hub.toml ] || until synapse-git team standby --listen hub2:8732 --journal $$JOURNAL; do sleep 1; done;
      synapse-git hub stop; exec synapse-git hub run"
    environment: *journal

configs:
  replication:
    content: |
      echo "host replication synapse all trust" >>"$$PGDATA/pg_hba.conf"
      echo "synchronous_standby_names = '*'" >>"$$PGDATA/postgresql.conf"

volumes: {db1: {}, db2: {}, hub1: {}, hub2: {}}
