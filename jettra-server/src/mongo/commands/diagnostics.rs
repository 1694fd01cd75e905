//! The commands that describe a node to monitoring tools.

use serde_json::{Map, Value, json};

use super::{COMMANDS, Command, Kind, replica_set};
use crate::config::Config;
use crate::error::Result;
use crate::mongo::counters::{Class, Counter, Counters, OPERATIONS};
use crate::mongo::request::{Reply, Request, long};
use crate::service::access::MONITOR;
use crate::service::budgets::parsing::off_runtime;
use crate::service::cursors;
use crate::sys::clock::now_ms;
use crate::sys::host_metrics::{major_page_faults, memory_limit};
use crate::sys::platform::{resident_bytes, virtual_bytes};

/// The address of this node's port.
pub fn host(config: &Config) -> String {
    let own = || format!("{}:{}", config.advertise_url.host(), config.mongo_port.unwrap_or(0));
    config.mongo_advertise.clone().unwrap_or_else(own)
}

pub async fn server_status(request: &Request<'_>) -> Result<Reply> {
    let mut status = status_fields(request)?;
    if let Value::Object(sections) = &mut status {
        sections.retain(|name, _| request.fields.flag(name) != Ok(Some(false)));
    }
    Reply::of(&status)
}

fn status_fields(request: &Request<'_>) -> Result<Value> {
    let (counters, config, uptime) =
        (&request.server.counters, &request.service.config, request.server.started.elapsed());
    let operations =
        OPERATIONS.iter().zip(&counters.operations).map(|(name, count)| ((*name).to_owned(), long(count.get())));
    let [readers, writers, others] = counters.active.each_ref().map(Counter::get);
    let open = counters.connections.lock().len() as u64;
    let cursors = cursors::count(request.service) + request.server.streams.count() + request.server.tails.count();
    let mib = |bytes: Option<u64>| bytes.unwrap_or(0) >> 20;
    let mut status = json!({
        "host": request.server.replica_set.as_ref().map_or(request.service.cluster.url(), |set| &set.me),
        "version": config.mongo_version,
        "process": "jettra-server",
        "pid": long(std::process::id().into()),
        "uptime": uptime.as_secs(),
        "uptimeMillis": long(uptime.as_millis() as u64),
        "uptimeEstimate": long(uptime.as_secs()),
        "localTime": { "$date": now_ms() },
        "opcounters": operations.collect::<Map<_, _>>(),
        "connections": {
            "current": open,
            "available": (config.max_connections as u64).saturating_sub(open),
            "totalCreated": counters.accepted.get(),
            "active": readers + writers + others,
        },
        "network": {
            "bytesIn": long(counters.bytes_in.get()),
            "bytesOut": long(counters.bytes_out.get()),
            "numRequests": long(counters.requests.get()),
        },
        "globalLock": {
            "totalTime": long(uptime.as_micros() as u64),
            // No command waits for a lock.
            "currentQueue": { "total": 0, "readers": 0, "writers": 0 },
            "activeClients": { "total": readers + writers, "readers": readers, "writers": writers },
        },
        "mem": { "bits": usize::BITS, "resident": mib(resident_bytes()), "virtual": mib(virtual_bytes()), "supported": true },
        "storageEngine": { "name": "jettradb", "supportsCommittedReads": true, "persistent": true, "readOnly": false },
    });

    status["opLatencies"] = latencies(counters);
    status["asserts"] = json!({ "user": counters.failures.get() });
    status["metrics"] = json!({ "cursor": { "open": { "total": long(cursors as u64) } } });
    if let Some(faults) = major_page_faults() {
        status["extra_info"] = json!({ "page_faults": long(faults) });
    }
    if let Some(set) = &request.server.replica_set {
        status["repl"] = replica_set::describe(request, set, &set.refresh()?.1)?;
        status["repl"]["ismaster"] = status["repl"]["isWritablePrimary"].clone();
    }
    Ok(status)
}

fn latencies(counters: &Counters) -> Value {
    let of = |class: Class| {
        let micros = counters.micros[class as usize].get();
        json!({ "latency": long(micros), "ops": long(counters.completed[class as usize].get()) })
    };
    json!({ "reads": of(Class::Read), "writes": of(Class::Write), "commands": of(Class::Command) })
}

/// `getDiagnosticData`, from which exporters read the two status commands.
pub async fn diagnostic_data(request: &Request<'_>) -> Result<Reply> {
    let mut data = json!({ "start": { "$date": now_ms() }, "serverStatus": status_fields(request)? });
    if request.server.replica_set.is_some() {
        data["replSetGetStatus"] = replica_set::status_fields(request).await?;
    }

    data["end"] = json!({ "$date": now_ms() });
    Reply::of(&json!({ "data": data }))
}

pub async fn host_info(request: &Request<'_>) -> Result<Reply> {
    let machine = request.service.cluster.status.machines.own().await;
    let limit = off_runtime(memory_limit).map_or(machine.ram_total, |bytes| bytes as u64);
    Reply::of(&json!({
        "system": {
            "currentTime": { "$date": now_ms() },
            "hostname": request.service.cluster.url(),
            "cpuAddrSize": usize::BITS,
            "memSizeMB": long(machine.ram_total >> 20),
            "memLimitMB": long(limit >> 20),
            "numCores": machine.available_processors,
            "cpuArch": std::env::consts::ARCH,
        },
        "os": { "type": std::env::consts::OS, "name": machine.os_name, "version": machine.os_version },
        "extra": {},
    }))
}

pub async fn list_commands(_: &Request<'_>) -> Result<Reply> {
    let entry = |command: &Command| {
        let requires_auth = command.kind != Kind::Public;
        let fields =
            json!({ "help": command.summary, "requiresAuth": requires_auth, "secondaryOk": true, "adminOnly": false });
        (command.name.to_owned(), fields)
    };
    Reply::of(&json!({ "commands": COMMANDS.iter().map(entry).collect::<Map<_, _>>() }))
}

/// The real arguments are omitted, because they may contain secrets.
pub async fn command_line(request: &Request<'_>) -> Result<Reply> {
    request.context.principal.require(MONITOR)?;
    let config = &request.service.config;
    let mut parsed = json!({
        "net": { "bindIp": config.host, "port": config.mongo_port },
        "storage": { "dbPath": config.data_dir.to_string_lossy() },
    });
    if let Some(name) = &config.mongo_replica_set {
        parsed["replication"] = json!({ "replSet": name });
    }
    Reply::of(&json!({ "argv": ["jettra-server"], "parsed": parsed }))
}

pub async fn default_concerns(_: &Request<'_>) -> Result<Reply> {
    Reply::of(&json!({
        "defaultReadConcern": { "level": "linearizable" },
        "defaultWriteConcern": { "w": "majority", "wtimeout": 0 },
    }))
}
