// SPDX-License-Identifier: Apache-2.0

package build

import "github.com/muster-project/muster/internal/bundle"

// allAddons selects every add-on in Options.Addons.
const allAddons = "all"

// addons returns the recipes for the artifacts of the add-ons in package internal/catalogue.
func addons() []recipe {
	return []recipe{
		certManager("cert-manager", "."),
		certManager("cert-manager-solver", "./solver"),
		certManagerKinds(),
		ownProgram("distribution", distributionVersion, "github.com/distribution/distribution/v3"),
		localPath(),
		metalLB("controller"),
		metalLB("speaker"),
		networkPolicies(),
		prometheus(),
		alertmanager(),
		addonImage("kube-state-metrics", kubeStateMetricsVersion, "k8s.io/kube-state-metrics/v2", "k8s.io/kube-state-metrics/v2", "github.com/prometheus/common/version.Version"),
		addonImage("node-exporter", nodeExporterVersion, "github.com/prometheus/node_exporter", ".", "github.com/prometheus/common/version.Version"),
		addonImage("metrics-server", metricsServerVersion, "sigs.k8s.io/metrics-server", "sigs.k8s.io/metrics-server/cmd/metrics-server", "k8s.io/client-go/pkg/version.gitVersion"),
		restic(),
		traefik(),
		verticalAutoscaler(),
		verticalAutoscalerKinds(),
		victoriaLogs("victoria-logs", "receiver"),
		vlagent(),
	}
}

// withRoots returns the change to a file that adds the package roots of a directory of internal/bundle/modules to its imports.
// Images have no file with CAs, so that a program without it trusts no server.
func withRoots(name string) map[string]string {
	const beside = `"os/signal"`
	return map[string]string{beside: beside + "\n\t" + `_ "github.com/muster-project/muster/bundle/modules/` + name + `/roots"`}
}

// alertmanager connects to mail servers and webhooks outside the cluster.
func alertmanager() recipe {
	const module = "github.com/prometheus/alertmanager"
	r := addonImage("alertmanager", alertmanagerVersion, module, module+"/cmd/alertmanager", "github.com/prometheus/common/version.Version")
	build, _ := r.makers[0].(goBuild)
	build.imports = otherImports{"cmd/alertmanager/main.go": withRoots("alertmanager")}
	r.makers[0] = build
	return r
}

// cert-manager's module, and the one that pins it.
const certManagerModule, certManagerDir = "github.com/cert-manager/cert-manager", "internal/bundle/modules/cert-manager"

// certManager returns the recipe for one of muster's two programs on cert-manager's packages.
func certManager(name, pkg string) recipe {
	r := addonImage(name, certManagerVersion, certManagerModule, pkg, certManagerModule+"/pkg/util.AppVersion")
	build, _ := r.makers[0].(goBuild)
	build.dir = certManagerDir
	r.makers[0] = build
	return r
}

// certManagerKinds has its CustomResourceDefinitions, which are a megabyte.
func certManagerKinds() recipe {
	return recipe{
		name: "cert-manager-kinds", version: certManagerVersion, group: bundle.Addon, license: "Apache-2.0",
		module:  certManagerModule + "@v" + certManagerVersion,
		makers:  []maker{moduleFiles{moduleTree{dir: certManagerDir, module: certManagerModule, path: "deploy/crds/*.yaml"}}},
		diskMiB: 50,
	}
}

// localPath has another program, which creates and deletes directories as root; the provisioner
// gets another user from its manifest. It runs with muster's package retention, which keeps deleted volumes.
func localPath() recipe {
	const module = "github.com/rancher/local-path-provisioner"
	r := addonImage("local-path-provisioner", localPathVersion, module, module, "main.VERSION")
	build, _ := r.makers[0].(goBuild)
	build.imports = otherImports{"main.go": {
		`pvController "sigs.k8s.io/sig-storage-lib-external-provisioner/v11/controller"`: `pvController "github.com/muster-project/muster/bundle/modules/local-path-provisioner/retention"`,
	}}
	r.makers = []maker{build, goBuild{dir: build.dir, programs: []program{{"volume", "./volume"}}}}
	r.image.Layers = append(r.image.Layers, layer{{Path: "/volume", File: "volume"}})
	r.image.Config.User = ""
	return r
}

// restic backs up local volumes. It is built without the clients of cloud storage, which are two thirds of its size.
func restic() recipe {
	const module = "github.com/restic/restic"
	without := map[string]string{}
	for _, backend := range []string{"azure", "b2", "gs", "s3", "swift"} {
		without[`"`+module+`/internal/backend/`+backend+`"`] = ""
		without["backends.Register("+backend+".NewFactory())"] = ""
	}
	return recipe{
		name: "restic", version: resticVersion, group: bundle.Addon, license: "BSD-2-Clause",
		module: module + "@v" + resticVersion,
		makers: []maker{goBuild{
			dir:      "internal/bundle/modules/restic",
			programs: []program{{"restic", module + "/cmd/restic"}},
			imports:  otherImports{"internal/backend/all/all.go": without},
		}},
		diskMiB: 300,
	}
}

// networkPolicies is in every bundle, as clusters have that add-on by default.
func networkPolicies() recipe {
	r := ownProgram("kube-network-policies", networkPoliciesVersion, "sigs.k8s.io/kube-network-policies")
	r.group = bundle.Core
	return r
}

// metalLB returns the recipe for one of its two programs. Both are in one module.
func metalLB(name string) recipe {
	const module = "go.universe.tf/metallb"
	r := addonImage("metallb-"+name, metalLBVersion, module, module+"/"+name, module+"/internal/version.version")
	build, _ := r.makers[0].(goBuild)
	build.dir = "internal/bundle/modules/metallb"
	r.makers[0] = build
	return r
}

// ownProgram returns the recipe for an image with a program of muster's that uses a module.
func ownProgram(name, version, module string) recipe {
	r := addonImage(name, version, module, ".", "")
	r.makers = []maker{goBuild{dir: "internal/bundle/modules/" + name, programs: []program{{name, "."}}}}
	return r
}

const verticalName, verticalModule = "vertical-pod-autoscaler", "k8s.io/autoscaler/vertical-pod-autoscaler"

// verticalAutoscaler has the recommender under the name of the image, and two more programs.
func verticalAutoscaler() recipe {
	r := ownProgram(verticalName, verticalVersion, verticalModule)
	programs := []program{{verticalName, verticalModule + "/pkg/recommender"}}
	for _, name := range []string{"updater", "admission-controller"} {
		programs = append(programs, program{name, verticalModule + "/pkg/" + name})
		r.image.Layers = append(r.image.Layers, layer{{Path: "/" + name, File: name}})
	}
	r.makers = []maker{goBuild{dir: "internal/bundle/modules/" + verticalName, programs: programs}}
	return r
}

func verticalAutoscalerKinds() recipe {
	return recipe{
		name: verticalName + "-kinds", version: verticalVersion, group: bundle.Addon, license: "Apache-2.0",
		module:  verticalModule + "@v" + verticalVersion,
		makers:  []maker{moduleKinds{moduleTree{dir: "internal/bundle/modules/" + verticalName, module: verticalModule, path: "deploy/vpa-v1-crd-gen.yaml"}}},
		diskMiB: 50,
	}
}

// victoriaLogs returns the recipe for an image with a program of VictoriaLogs and one of muster's.
func victoriaLogs(name, own string) recipe {
	const module, dir = "github.com/VictoriaMetrics/VictoriaLogs", "internal/bundle/modules/victoria-logs"
	r := addonImage(name, victoriaLogsVersion, module, module+"/app/"+name, "github.com/VictoriaMetrics/VictoriaMetrics/lib/buildinfo.Version")
	build, _ := r.makers[0].(goBuild)
	build.dir = dir
	r.makers = []maker{build, goBuild{dir: dir, programs: []program{{own, "./" + own}}}}
	r.image.Layers = append(r.image.Layers, layer{{Path: "/" + own, File: own}})
	return r
}

// vlagent has links with which journalctl of the host finds its libraries in the host's /usr.
func vlagent() recipe {
	r := victoriaLogs("vlagent", "journal")
	r.image.Layers = append(r.image.Layers, layer{{Path: "/lib", Link: "usr/lib"}, {Path: "/lib64", Link: "usr/lib64"}})
	return r
}

// traefik is built without its clients for other systems than Kubernetes and for DNS services, and without
// the symbols for its interpreter of Go, which are most of its source.
func traefik() recipe {
	const module, absent = "github.com/traefik/traefik/v3", ` "github.com/muster-project/muster/bundle/modules/traefik/absent"`
	without := func(prefix string, packages ...string) map[string]string {
		imports := make(map[string]string)
		for _, p := range packages {
			imports[`"`+prefix+p+`"`] = baseName(p) + absent
		}
		return imports
	}
	r := addonImage("traefik", traefikVersion, module, module+"/cmd/traefik", module+"/pkg/version.Version")
	r.license = "MIT"
	build, _ := r.makers[0].(goBuild)
	build.imports = otherImports{
		"cmd/traefik/traefik.go": withRoots("traefik"),
		"pkg/config/static/static_config.go": without(module+"/pkg/provider/",
			"consulcatalog", "ecs", "kubernetes/knative", "kv/consul", "kv/etcd", "kv/redis", "kv/zk", "nomad"),
		"pkg/plugins/middlewareyaegi.go": without("github.com/traefik/yaegi/", "stdlib", "stdlib/syscall", "stdlib/unsafe"),
		"pkg/provider/acme/provider.go":  without("github.com/go-acme/lego/v5/providers/", "dns"),
	}
	r.makers[0] = build
	return r
}

// prometheusPage replaces Prometheus' own web page, which its module has no built files of. It opens
// vmui of VictoriaMetrics with the same query. vmui reads the URL of the API where this page writes it
// (app/vmui/packages/vmui/src/utils/storage.ts).
const prometheusPage = `<!doctype html>
<title>Prometheus</title>
<script>
localStorage.setItem("VMUI:SERVER_URL", JSON.stringify({value: location.origin}))
location.replace("/user/#/" + location.search)
</script>
`

// prometheus finds its targets by the API of Kubernetes only. It serves static/mantine-ui in its working
// directory (web/ui/ui.go), and the directory of --web.user-assets as /user.
func prometheus() recipe {
	const module = "github.com/prometheus/prometheus"
	r := addonImage("prometheus", prometheusVersion, module, module+"/cmd/prometheus", "github.com/prometheus/common/version.Version")
	build, _ := r.makers[0].(goBuild)
	build.imports = otherImports{"cmd/prometheus/main.go": {
		`_ "` + module + `/plugins" // Register plugins.`: `_ "` + module + `/discovery/kubernetes"`,
	}}
	r.makers = []maker{
		build,
		goBuild{dir: build.dir, programs: []program{{"probe", "./probe"}}},
		moduleTree{dir: "internal/bundle/modules/victoria-logs", module: "github.com/VictoriaMetrics/VictoriaMetrics", path: "app/vmselect/vmui", name: "vmui"},
	}
	r.image.Layers = append(r.image.Layers,
		layer{{Path: "/probe", File: "probe"}, {Path: "/static/mantine-ui/index.html", Text: prometheusPage}, {Path: "/vmui", Tree: "vmui"}})
	return r
}

// addonImage returns the recipe for an image with one program that is built from a Go module,
// whose requirements are in internal/bundle/modules/NAME. version is the variable for the version.
func addonImage(name, version, module, pkg, variable string) recipe {
	return recipe{
		name: name, version: version, group: bundle.Addon, license: "Apache-2.0",
		module:  module + "@v" + version,
		makers:  []maker{goBuild{dir: "internal/bundle/modules/" + name, programs: []program{{name, pkg}}, set: []string{variable + "=v" + version}}},
		image:   programImage(registry+name+":"+version, name),
		diskMiB: 1500,
	}
}
