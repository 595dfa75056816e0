// SPDX-License-Identifier: Apache-2.0

package catalogue

// certManager runs on control planes, as it can read all Secrets. The pods that answer challenges
// run in the namespaces of users, on any node.
func certManager() Addon {
	return Addon{
		Name: "cert-manager", About: "certificates in Secrets, issued and renewed by Let's Encrypt or a CA of your own",
		Images: []Image{{"cert-manager", ControlPlanes}, {"cert-manager-solver", Nodes}}, Kinds: "cert-manager-kinds",
		Options: []Option{booleanOption("gatewayAPI", false)},
		Probe: Probe{
			Collection: "/apis/cert-manager.io/v1/namespaces/cert-manager/issuers", Name: "muster-probe",
			YAML: "apiVersion: cert-manager.io/v1\nkind: Issuer\nmetadata: {name: muster-probe}\nspec: {selfSigned: {}}\n",
		},
	}
}
