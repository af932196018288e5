/**
 * `INFO` with every field of Redis 7.0, so that a reader of a model server parses as much as of a real one. The model's own
 * fields come last in each section, so that a search for one is not shorter than in a real answer.
 */
import { SECTIONS } from '../info-text.ts';
import type { ServerProcess } from '../server-process.ts';

/** The fields that the model lacks, as an idle Redis 7.0.15 reports them, by the title of their section. */
const CONSTANT_FIELDS: Readonly<Record<string, string>> = {
  Server: `
    redis_git_sha1:00000000; redis_git_dirty:0; redis_build_id:ae4d7c971a948f0;
    os:Linux 6.1.0-28-amd64 x86_64; arch_bits:64; monotonic_clock:POSIX clock_gettime;
    multiplexing_api:epoll; atomicvar_api:c11-builtin; gcc_version:12.2.0; process_id:20714;
    process_supervised:no; uptime_in_days:0; hz:10; configured_hz:10; lru_clock:3280828;
    executable:/usr/bin/redis-server; io_threads_active:0;`,
  Clients: `
    cluster_connections:0; client_recent_max_input_buffer:0; client_recent_max_output_buffer:0;
    tracking_clients:0; clients_in_timeout_table:0;`,
  Memory: `
    used_memory:916928; used_memory_human:895.44K; used_memory_rss:12062720; used_memory_rss_human:11.50M;
    used_memory_peak:916928; used_memory_peak_human:895.44K; used_memory_peak_perc:102.57%;
    used_memory_overhead:876360; used_memory_startup:876160; used_memory_dataset:40568;
    used_memory_dataset_perc:99.51%; allocator_allocated:1690848; allocator_active:1826816;
    allocator_resident:4497408; total_system_memory:25273536512; total_system_memory_human:23.54G;
    used_memory_lua:32768; used_memory_vm_eval:32768; used_memory_lua_human:32.00K;
    used_memory_scripts_eval:0; number_of_cached_scripts:0; number_of_functions:0; number_of_libraries:0;
    used_memory_vm_functions:33792; used_memory_vm_total:66560; used_memory_vm_total_human:65.00K;
    used_memory_functions:200; used_memory_scripts:200; used_memory_scripts_human:200B; maxmemory:0;
    maxmemory_human:0B; maxmemory_policy:noeviction; allocator_frag_ratio:1.08; allocator_frag_bytes:135968;
    allocator_rss_ratio:2.46; allocator_rss_bytes:2670592; rss_overhead_ratio:2.68;
    rss_overhead_bytes:7565312; mem_fragmentation_ratio:13.77; mem_fragmentation_bytes:11186416;
    mem_not_counted_for_evict:0; mem_replication_backlog:0; mem_total_replication_buffers:0;
    mem_clients_slaves:0; mem_clients_normal:0; mem_cluster_links:0; mem_aof_buffer:0;
    mem_allocator:jemalloc-5.3.0; active_defrag_running:0; lazyfree_pending_objects:0; lazyfreed_objects:0;`,
  Persistence: `
    current_cow_peak:0; current_cow_size:0; current_cow_size_age:0; current_fork_perc:0.00;
    current_save_keys_processed:0; current_save_keys_total:0; rdb_bgsave_in_progress:0;
    rdb_last_save_time:1767225600; rdb_last_bgsave_time_sec:-1; rdb_current_bgsave_time_sec:-1; rdb_saves:0;
    rdb_last_cow_size:0; rdb_last_load_keys_expired:0; aof_rewrite_in_progress:0; aof_rewrite_scheduled:0;
    aof_last_rewrite_time_sec:-1; aof_current_rewrite_time_sec:-1; aof_last_bgrewrite_status:ok;
    aof_rewrites:0; aof_rewrites_consecutive_failures:0; aof_last_write_status:ok; aof_last_cow_size:0;
    module_fork_in_progress:0; module_fork_last_cow_size:0;`,
  Stats: `
    total_commands_processed:0; instantaneous_ops_per_sec:0;
    total_net_input_bytes:14; total_net_output_bytes:0; total_net_repl_input_bytes:0;
    total_net_repl_output_bytes:0; instantaneous_input_kbps:0.00; instantaneous_output_kbps:0.00;
    instantaneous_input_repl_kbps:0.00; instantaneous_output_repl_kbps:0.00;
    sync_full:0; sync_partial_ok:0; sync_partial_err:0; expired_keys:0; expired_stale_perc:0.00;
    expired_time_cap_reached_count:0; expire_cycle_cpu_milliseconds:0; evicted_keys:0; evicted_clients:0;
    total_eviction_exceeded_time:0; current_eviction_exceeded_time:0; keyspace_hits:0; keyspace_misses:0;
    pubsub_channels:0; pubsub_patterns:0; pubsubshard_channels:0; latest_fork_usec:0; total_forks:0;
    migrate_cached_sockets:0; slave_expires_tracked_keys:0; active_defrag_hits:0; active_defrag_misses:0;
    active_defrag_key_hits:0; active_defrag_key_misses:0; total_active_defrag_time:0;
    current_active_defrag_time:0; tracking_total_keys:0; tracking_total_items:0; tracking_total_prefixes:0;
    unexpected_error_replies:0; total_error_replies:0; dump_payload_sanitizations:0; total_reads_processed:1;
    total_writes_processed:0; io_threaded_reads_processed:0; io_threaded_writes_processed:0;
    reply_buffer_shrinks:0; reply_buffer_expands:0;`,
  Replication: '',
  CPU: `
    used_cpu_sys:0.010383; used_cpu_user:0.014090; used_cpu_sys_children:0.000000;
    used_cpu_user_children:0.000000; used_cpu_sys_main_thread:0.013910; used_cpu_user_main_thread:0.010443;`,
  Modules: '',
  Errorstats: '',
  Cluster: `
    cluster_enabled:0;`,
  Keyspace: '',
};

const FULL_SECTIONS = Object.entries(CONSTANT_FIELDS).map(([title, fields]) => ({
  name: title.toLowerCase(),
  head: `# ${title}\r\n${fields.trim().replaceAll(/;\s*/g, '\r\n')}`,
  modelLines: SECTIONS.find(([, modelTitle]) => modelTitle === title)?.[2],
}));

const EVERY_SECTION: ReadonlySet<string> = new Set(['default', 'all', 'everything']);

export function fullInfo(process: ServerProcess, sections: readonly string[]): string {
  const names = sections.map((name) => name.toLowerCase());
  const wantsAll = names.length === 0 || names.some((name) => EVERY_SECTION.has(name));
  let text = '';
  for (const { name, head, modelLines } of FULL_SECTIONS) {
    if (!wantsAll && !names.includes(name)) continue;
    text += text === '' ? head : `\r\n${head}`;
    for (const line of modelLines?.(process) ?? [])
      text += line === 'slave_read_only:1' ? `${line}\r\nreplica_announced:1\r\n` : `${line}\r\n`;
  }
  return text;
}
