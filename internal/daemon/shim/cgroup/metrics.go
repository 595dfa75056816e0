// SPDX-License-Identifier: Apache-2.0

package cgroup

// metrics2 is io.containerd.cgroups.v2.Metrics.
// Documentation/admin-guide/cgroup-v2.rst of Linux describes the files.
var metrics2 = []part{
	{field: 1, files: []file{
		{"pids.current", number, 1, nil},
		{"pids.max", number, 2, nil},
	}},
	{field: 2, files: []file{
		{"cpu.stat", keyed, 0, []string{
			"usage_usec", "user_usec", "system_usec", "nr_periods", "nr_throttled", "throttled_usec", "",
			"nr_bursts", "burst_usec",
		}},
		{"cpu.pressure", pressure, 7, nil},
	}},
	{field: 4, files: []file{
		{"memory.stat", keyed, 0, []string{
			"anon", "file", "kernel_stack", "slab", "sock", "shmem", "file_mapped", "file_dirty", "file_writeback",
			"anon_thp", "inactive_anon", "active_anon", "inactive_file", "active_file", "unevictable",
			"slab_reclaimable", "slab_unreclaimable", "pgfault", "pgmajfault", "workingset_refault",
			"workingset_activate", "workingset_nodereclaim", "pgrefill", "pgscan", "pgsteal", "pgactivate",
			"pgdeactivate", "pglazyfree", "pglazyfreed", "thp_fault_alloc", "thp_collapse_alloc",
		}},
		{"memory.current", number, 32, nil},
		{"memory.max", number, 33, nil},
		{"memory.swap.current", number, 34, nil},
		{"memory.swap.max", number, 35, nil},
		{"memory.peak", number, 36, nil},
		{"memory.swap.peak", number, 37, nil},
		{"memory.pressure", pressure, 38, nil},
	}},
	{field: 5, files: []file{
		{"rdma.current", adapters, 1, nil},
		{"rdma.max", adapters, 2, nil},
	}},
	{field: 6, files: []file{
		{"io.stat", devices, 1, nil},
		{"io.pressure", pressure, 2, nil},
	}},
	{field: 7, page: 3, files: []file{
		{"hugetlb.*.current", number, 1, nil},
		{"hugetlb.*.max", number, 2, nil},
		{"hugetlb.*.events", keyed, 0, []string{"", "", "", "max"}},
	}},
	{field: 8, files: []file{
		{"memory.events", keyed, 0, []string{"low", "high", "max", "oom", "oom_kill", "oom_group_kill"}},
	}},
}

// metrics1 is io.containerd.cgroups.v1.Metrics.
// Documentation/admin-guide/cgroup-v1 of Linux describes the files. Further
// fields of blkio were only counted by the CFQ scheduler, which was removed in
// Linux 5.0.
var metrics1 = []part{
	{field: 1, page: 4, files: []file{
		{"hugetlb.*.usage_in_bytes", number, 1, nil},
		{"hugetlb.*.max_usage_in_bytes", number, 2, nil},
		{"hugetlb.*.failcnt", number, 3, nil},
	}},
	{field: 2, files: []file{
		{"pids.current", number, 1, nil},
		{"pids.max", limited, 2, nil},
	}},
	{field: 3, parts: []part{
		{field: 1, files: []file{
			{"cpuacct.usage", number, 1, nil},
			{"cpuacct.stat", ticks, 0, []string{"", "system", "user"}},
			{"cpuacct.usage_percpu", perCPU, 4, nil},
		}},
		{field: 2, files: []file{
			{"cpu.stat", keyed, 0, []string{"nr_periods", "nr_throttled", "throttled_time"}},
		}},
	}},
	{field: 4, files: []file{
		{"memory.stat", keyed, 0, []string{
			"cache", "rss", "rss_huge", "mapped_file", "dirty", "writeback", "pgpgin", "pgpgout", "pgfault",
			"pgmajfault", "inactive_anon", "active_anon", "inactive_file", "active_file", "unevictable",
			"hierarchical_memory_limit", "hierarchical_memsw_limit", "total_cache", "total_rss", "total_rss_huge",
			"total_mapped_file", "total_dirty", "total_writeback", "total_pgpgin", "total_pgpgout",
			"total_pgfault", "total_pgmajfault", "total_inactive_anon", "total_active_anon",
			"total_inactive_file", "total_active_file", "total_unevictable",
		}},
	}, parts: []part{
		{field: 33, files: []file{
			{"memory.limit_in_bytes", number, 1, nil},
			{"memory.usage_in_bytes", number, 2, nil},
			{"memory.max_usage_in_bytes", number, 3, nil},
			{"memory.failcnt", number, 4, nil},
		}},
		{field: 34, files: []file{
			{"memory.memsw.limit_in_bytes", number, 1, nil},
			{"memory.memsw.usage_in_bytes", number, 2, nil},
			{"memory.memsw.max_usage_in_bytes", number, 3, nil},
			{"memory.memsw.failcnt", number, 4, nil},
		}},
		{field: 35, files: []file{
			{"memory.kmem.limit_in_bytes", number, 1, nil},
			{"memory.kmem.usage_in_bytes", number, 2, nil},
			{"memory.kmem.max_usage_in_bytes", number, 3, nil},
			{"memory.kmem.failcnt", number, 4, nil},
		}},
		{field: 36, files: []file{
			{"memory.kmem.tcp.limit_in_bytes", number, 1, nil},
			{"memory.kmem.tcp.usage_in_bytes", number, 2, nil},
			{"memory.kmem.tcp.max_usage_in_bytes", number, 3, nil},
			{"memory.kmem.tcp.failcnt", number, 4, nil},
		}},
	}},
	{field: 5, files: []file{
		{"blkio.throttle.io_service_bytes", operations, 1, nil},
		{"blkio.throttle.io_serviced", operations, 2, nil},
	}},
	{field: 6, files: []file{
		{"rdma.current", adapters, 1, nil},
		{"rdma.max", adapters, 2, nil},
	}},
	{field: 9, files: []file{
		{"memory.oom_control", keyed, 0, []string{"oom_kill_disable", "under_oom", "oom_kill"}},
	}},
}
