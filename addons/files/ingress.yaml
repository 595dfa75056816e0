apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: kube-system
  name: traefik
  labels:
    k8s-app: traefik
---
# An Ingress or a Gateway can name a Secret in any namespace for its certificate, and Kubernetes has no
# right for Secrets of one type.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:traefik
rules:
- apiGroups: [""]
  resources: [configmaps, namespaces, nodes, secrets, services]
  verbs: [list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
- apiGroups: [networking.k8s.io]
  resources: [ingresses, ingressclasses]
  verbs: [list, watch]
- apiGroups: [networking.k8s.io]
  resources: [ingresses/status]
  verbs: [update]
- apiGroups: [gateway.networking.k8s.io]
  resources: [backendtlspolicies, gatewayclasses, gateways, grpcroutes, httproutes, referencegrants, tlsroutes]
  verbs: [list, watch]
- apiGroups: [gateway.networking.k8s.io]
  resources: [backendtlspolicies/status, gatewayclasses/status, gateways/status, grpcroutes/status, httproutes/status, tlsroutes/status]
  verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:traefik
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:traefik
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: traefik
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: traefik
  annotations:
    ingressclass.kubernetes.io/is-default-class: {{.Option "default" | quote}}
spec:
  controller: traefik.io/ingress-controller
---
# The kinds of the Gateway API's standard channel that Traefik serves (config/crd/standard in the module
# sigs.k8s.io/gateway-api), without descriptions and the former version v1beta1, which only ReferenceGrants need.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    api-approved.kubernetes.io: https://github.com/kubernetes-sigs/gateway-api/pull/4530
    gateway.networking.k8s.io/bundle-version: v1.6.1
    gateway.networking.k8s.io/channel: standard
  name: gatewayclasses.gateway.networking.k8s.io
spec:
  group: gateway.networking.k8s.io
  names: {categories: [gateway-api], kind: GatewayClass, listKind: GatewayClassList, plural: gatewayclasses, shortNames: [gc], singular: gatewayclass}
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.controllerName, name: Controller, type: string}
    - {jsonPath: '.status.conditions[?(@.type=="Accepted")].status', name: Accepted, type: string}
    - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
    - {jsonPath: .spec.description, name: Description, priority: 1, type: string}
    name: v1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              controllerName:
                maxLength: 253
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$
                type: string
                x-kubernetes-validations: [{message: Value is immutable, rule: self == oldSelf}]
              description: {maxLength: 64, type: string}
              parametersRef:
                properties:
                  group: {maxLength: 253, pattern: '^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                  kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                  name: {maxLength: 253, minLength: 1, type: string}
                  namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                required: [group, kind, name]
                type: object
            required: [controllerName]
            type: object
          status:
            default:
              conditions:
              - {lastTransitionTime: '1970-01-01T00:00:00Z', message: Waiting for controller, reason: Pending, status: Unknown, type: Accepted}
            properties:
              conditions:
                default:
                - {lastTransitionTime: '1970-01-01T00:00:00Z', message: Waiting for controller, reason: Pending, status: Unknown, type: Accepted}
                items:
                  properties:
                    lastTransitionTime: {format: date-time, type: string}
                    message: {maxLength: 32768, type: string}
                    observedGeneration: {format: int64, minimum: 0, type: integer}
                    reason: {maxLength: 1024, minLength: 1, pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$', type: string}
                    status: {enum: ['True', 'False', Unknown], type: string}
                    type:
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required: [lastTransitionTime, message, reason, status, type]
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys: [type]
                x-kubernetes-list-type: map
              supportedFeatures:
                items: {properties: {name: {type: string}}, required: [name], type: object}
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys: [name]
                x-kubernetes-list-type: map
            type: object
        required: [spec]
        type: object
    served: true
    storage: true
    subresources: {status: {}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    api-approved.kubernetes.io: https://github.com/kubernetes-sigs/gateway-api/pull/4530
    gateway.networking.k8s.io/bundle-version: v1.6.1
    gateway.networking.k8s.io/channel: standard
  name: gateways.gateway.networking.k8s.io
spec:
  group: gateway.networking.k8s.io
  names: {categories: [gateway-api], kind: Gateway, listKind: GatewayList, plural: gateways, shortNames: [gtw], singular: gateway}
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.gatewayClassName, name: Class, type: string}
    - {jsonPath: '.status.addresses[*].value', name: Address, type: string}
    - {jsonPath: '.status.conditions[?(@.type=="Programmed")].status', name: Programmed, type: string}
    - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
    name: v1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              addresses:
                items:
                  oneOf:
                  - properties:
                      type: {enum: [IPAddress]}
                      value: {anyOf: [{format: ipv4}, {format: ipv6}]}
                  - properties:
                      type: {not: {enum: [IPAddress]}}
                  properties:
                    type:
                      default: IPAddress
                      maxLength: 253
                      minLength: 1
                      pattern: ^Hostname|IPAddress|NamedAddress|[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$
                      type: string
                    value: {maxLength: 253, type: string}
                  type: object
                  x-kubernetes-validations:
                  - message: Hostname value must be empty or contain only valid characters (matching ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$)
                    rule: 'self.type == ''Hostname'' ? (!has(self.value) || self.value.matches(r"""^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$""")): true'
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: IPAddress values must be unique
                  rule: 'self.all(a1, a1.type == ''IPAddress'' && has(a1.value) ? self.exists_one(a2, a2.type == a1.type && has(a2.value) && a2.value == a1.value) : true )'
                - message: Hostname values must be unique
                  rule: 'self.all(a1, a1.type == ''Hostname''  && has(a1.value) ? self.exists_one(a2, a2.type == a1.type && has(a2.value) && a2.value == a1.value) : true )'
              allowedListeners:
                properties:
                  namespaces:
                    default: {from: None}
                    properties:
                      from: {default: None, enum: [All, Selector, Same, None], type: string}
                      selector:
                        properties:
                          matchExpressions:
                            items:
                              properties:
                                key: {type: string}
                                operator: {type: string}
                                values: {items: {type: string}, type: array, x-kubernetes-list-type: atomic}
                              required: [key, operator]
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          matchLabels: {additionalProperties: {type: string}, type: object}
                        type: object
                        x-kubernetes-map-type: atomic
                    type: object
                type: object
              gatewayClassName: {maxLength: 253, minLength: 1, type: string}
              infrastructure:
                properties:
                  annotations:
                    additionalProperties: {maxLength: 4096, minLength: 0, type: string}
                    maxProperties: 16
                    type: object
                    x-kubernetes-validations:
                    - message: Annotation keys must be in the form of an optional DNS subdomain prefix followed by a required name segment of up to 63 characters.
                      rule: self.all(key, key.matches(r"""^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$"""))
                    - message: If specified, the annotation key's prefix must be a DNS subdomain not longer than 253 characters in total.
                      rule: self.all(key, key.split("/")[0].size() < 253)
                  labels:
                    additionalProperties: {maxLength: 63, minLength: 0, pattern: '^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$', type: string}
                    maxProperties: 8
                    type: object
                    x-kubernetes-validations:
                    - message: Label keys must be in the form of an optional DNS subdomain prefix followed by a required name segment of up to 63 characters.
                      rule: self.all(key, key.matches(r"""^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$"""))
                    - message: If specified, the label key's prefix must be a DNS subdomain not longer than 253 characters in total.
                      rule: self.all(key, key.split("/")[0].size() < 253)
                  parametersRef:
                    properties:
                      group: {maxLength: 253, pattern: '^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                      kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                      name: {maxLength: 253, minLength: 1, type: string}
                    required: [group, kind, name]
                    type: object
                type: object
              listeners:
                items:
                  properties:
                    allowedRoutes:
                      default: {namespaces: {from: Same}}
                      properties:
                        kinds:
                          items:
                            properties:
                              group:
                                default: gateway.networking.k8s.io
                                maxLength: 253
                                pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                type: string
                              kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                            required: [kind]
                            type: object
                          maxItems: 8
                          type: array
                          x-kubernetes-list-type: atomic
                        namespaces:
                          default: {from: Same}
                          properties:
                            from: {default: Same, enum: [All, Selector, Same], type: string}
                            selector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key: {type: string}
                                      operator: {type: string}
                                      values: {items: {type: string}, type: array, x-kubernetes-list-type: atomic}
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels: {additionalProperties: {type: string}, type: object}
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                      type: object
                    hostname:
                      maxLength: 253
                      minLength: 1
                      pattern: ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    name: {maxLength: 253, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                    port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                    protocol:
                      maxLength: 255
                      minLength: 1
                      pattern: ^[a-zA-Z0-9]([-a-zA-Z0-9]*[a-zA-Z0-9])?$|[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9]+$
                      type: string
                    tls:
                      properties:
                        certificateRefs:
                          items:
                            properties:
                              group:
                                default: ''
                                maxLength: 253
                                pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                type: string
                              kind: {default: Secret, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                              name: {maxLength: 253, minLength: 1, type: string}
                              namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                            required: [name]
                            type: object
                          maxItems: 64
                          type: array
                          x-kubernetes-list-type: atomic
                        mode: {default: Terminate, enum: [Terminate, Passthrough], type: string}
                        options: {additionalProperties: {maxLength: 4096, minLength: 0, type: string}, maxProperties: 16, type: object}
                      type: object
                      x-kubernetes-validations:
                      - message: certificateRefs or options must be specified when mode is Terminate
                        rule: 'self.mode == ''Terminate'' ? size(self.certificateRefs) > 0 || size(self.options) > 0 : true'
                  required: [name, port, protocol]
                  type: object
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-map-keys: [name]
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: tls must not be specified for protocols ['HTTP', 'TCP', 'UDP']
                  rule: 'self.all(l, l.protocol in [''HTTP'', ''TCP'', ''UDP''] ? !has(l.tls) : true)'
                - message: tls mode must be Terminate for protocol HTTPS
                  rule: 'self.all(l, (l.protocol == ''HTTPS'' && has(l.tls)) ? (l.tls.mode == '''' || l.tls.mode == ''Terminate'') : true)'
                - message: tls mode must be set for protocol TLS
                  rule: 'self.all(l, (l.protocol == ''TLS'' ? has(l.tls) && has(l.tls.mode) && l.tls.mode != '''' : true))'
                - message: hostname must not be specified for protocols ['TCP', 'UDP']
                  rule: 'self.all(l, l.protocol in [''TCP'', ''UDP'']  ? (!has(l.hostname) || l.hostname == '''') : true)'
                - {message: Listener name must be unique within the Gateway, rule: 'self.all(l1, self.exists_one(l2, l1.name == l2.name))'}
                - message: Combination of port, protocol and hostname must be unique for each listener
                  rule: 'self.all(l1, self.exists_one(l2, l1.port == l2.port && l1.protocol == l2.protocol && (has(l1.hostname) && has(l2.hostname) ? l1.hostname == l2.hostname : !has(l1.hostname) && !has(l2.hostname))))'
              tls:
                properties:
                  backend:
                    properties:
                      clientCertificateRef:
                        properties:
                          group:
                            default: ''
                            maxLength: 253
                            pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                            type: string
                          kind: {default: Secret, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                          name: {maxLength: 253, minLength: 1, type: string}
                          namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                        required: [name]
                        type: object
                    type: object
                  frontend:
                    properties:
                      default:
                        properties:
                          validation:
                            properties:
                              caCertificateRefs:
                                items:
                                  properties:
                                    group:
                                      maxLength: 253
                                      pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                      type: string
                                    kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                                    name: {maxLength: 253, minLength: 1, type: string}
                                    namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                                  required: [group, kind, name]
                                  type: object
                                maxItems: 16
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              mode: {default: AllowValidOnly, enum: [AllowValidOnly, AllowInsecureFallback], type: string}
                            required: [caCertificateRefs]
                            type: object
                        type: object
                      perPort:
                        items:
                          properties:
                            port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                            tls:
                              properties:
                                validation:
                                  properties:
                                    caCertificateRefs:
                                      items:
                                        properties:
                                          group:
                                            maxLength: 253
                                            pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                            type: string
                                          kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                                          name: {maxLength: 253, minLength: 1, type: string}
                                          namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                                        required: [group, kind, name]
                                        type: object
                                      maxItems: 16
                                      minItems: 1
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mode: {default: AllowValidOnly, enum: [AllowValidOnly, AllowInsecureFallback], type: string}
                                  required: [caCertificateRefs]
                                  type: object
                              type: object
                          required: [port, tls]
                          type: object
                        maxItems: 64
                        type: array
                        x-kubernetes-list-map-keys: [port]
                        x-kubernetes-list-type: map
                        x-kubernetes-validations:
                        - message: Port for TLS configuration must be unique within the Gateway
                          rule: self.all(t1, self.exists_one(t2, t1.port == t2.port))
                    required: [default]
                    type: object
                type: object
            required: [gatewayClassName, listeners]
            type: object
          status:
            default:
              conditions:
              - {lastTransitionTime: '1970-01-01T00:00:00Z', message: Waiting for controller, reason: Pending, status: Unknown, type: Accepted}
              - {lastTransitionTime: '1970-01-01T00:00:00Z', message: Waiting for controller, reason: Pending, status: Unknown, type: Programmed}
            properties:
              addresses:
                items:
                  oneOf:
                  - properties:
                      type: {enum: [IPAddress]}
                      value: {anyOf: [{format: ipv4}, {format: ipv6}]}
                  - properties:
                      type: {not: {enum: [IPAddress]}}
                  properties:
                    type:
                      default: IPAddress
                      maxLength: 253
                      minLength: 1
                      pattern: ^Hostname|IPAddress|NamedAddress|[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$
                      type: string
                    value: {maxLength: 253, minLength: 1, type: string}
                  required: [value]
                  type: object
                  x-kubernetes-validations:
                  - message: Hostname value must only contain valid characters (matching ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$)
                    rule: 'self.type == ''Hostname'' ? self.value.matches(r"""^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"""): true'
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              attachedListenerSets: {format: int32, type: integer}
              conditions:
                default:
                - {lastTransitionTime: '1970-01-01T00:00:00Z', message: Waiting for controller, reason: Pending, status: Unknown, type: Accepted}
                - {lastTransitionTime: '1970-01-01T00:00:00Z', message: Waiting for controller, reason: Pending, status: Unknown, type: Programmed}
                items:
                  properties:
                    lastTransitionTime: {format: date-time, type: string}
                    message: {maxLength: 32768, type: string}
                    observedGeneration: {format: int64, minimum: 0, type: integer}
                    reason: {maxLength: 1024, minLength: 1, pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$', type: string}
                    status: {enum: ['True', 'False', Unknown], type: string}
                    type:
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required: [lastTransitionTime, message, reason, status, type]
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys: [type]
                x-kubernetes-list-type: map
              listeners:
                items:
                  properties:
                    attachedRoutes: {format: int32, type: integer}
                    conditions:
                      items:
                        properties:
                          lastTransitionTime: {format: date-time, type: string}
                          message: {maxLength: 32768, type: string}
                          observedGeneration: {format: int64, minimum: 0, type: integer}
                          reason: {maxLength: 1024, minLength: 1, pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$', type: string}
                          status: {enum: ['True', 'False', Unknown], type: string}
                          type:
                            maxLength: 316
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                            type: string
                        required: [lastTransitionTime, message, reason, status, type]
                        type: object
                      maxItems: 8
                      type: array
                      x-kubernetes-list-map-keys: [type]
                      x-kubernetes-list-type: map
                    name: {maxLength: 253, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                    supportedKinds:
                      items:
                        properties:
                          group:
                            default: gateway.networking.k8s.io
                            maxLength: 253
                            pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                            type: string
                          kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                        required: [kind]
                        type: object
                      maxItems: 8
                      type: array
                      x-kubernetes-list-type: atomic
                  required: [attachedRoutes, conditions, name]
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys: [name]
                x-kubernetes-list-type: map
            type: object
        required: [spec]
        type: object
    served: true
    storage: true
    subresources: {status: {}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    api-approved.kubernetes.io: https://github.com/kubernetes-sigs/gateway-api/pull/4530
    gateway.networking.k8s.io/bundle-version: v1.6.1
    gateway.networking.k8s.io/channel: standard
  name: httproutes.gateway.networking.k8s.io
spec:
  group: gateway.networking.k8s.io
  names: {categories: [gateway-api], kind: HTTPRoute, listKind: HTTPRouteList, plural: httproutes, singular: httproute}
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.hostnames, name: Hostnames, type: string}
    - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
    name: v1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              hostnames:
                items:
                  maxLength: 253
                  minLength: 1
                  pattern: ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                  type: string
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              parentRefs:
                items:
                  properties:
                    group:
                      default: gateway.networking.k8s.io
                      maxLength: 253
                      pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    kind: {default: Gateway, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                    name: {maxLength: 253, minLength: 1, type: string}
                    namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                    port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                    sectionName:
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                  required: [name]
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: sectionName must be specified when parentRefs includes 2 or more references to the same parent
                  rule: 'self.all(p1, self.all(p2, p1.group == p2.group && p1.kind == p2.kind && p1.name == p2.name && (((!has(p1.__namespace__) || p1.__namespace__ == '''') && (!has(p2.__namespace__) || p2.__namespace__ == '''')) || (has(p1.__namespace__) && has(p2.__namespace__) && p1.__namespace__ == p2.__namespace__ )) ? ((!has(p1.sectionName) || p1.sectionName == '''') == (!has(p2.sectionName) || p2.sectionName == '''')) : true))'
                - message: sectionName must be unique when parentRefs includes 2 or more references to the same parent
                  rule: self.all(p1, self.exists_one(p2, p1.group == p2.group && p1.kind == p2.kind && p1.name == p2.name && (((!has(p1.__namespace__) || p1.__namespace__ == '') && (!has(p2.__namespace__) || p2.__namespace__ == '')) || (has(p1.__namespace__) && has(p2.__namespace__) && p1.__namespace__ == p2.__namespace__ )) && (((!has(p1.sectionName) || p1.sectionName == '') && (!has(p2.sectionName) || p2.sectionName == '')) || (has(p1.sectionName) && has(p2.sectionName) && p1.sectionName == p2.sectionName))))
              rules:
                default:
                - matches: [{path: {type: PathPrefix, value: /}}]
                items:
                  properties:
                    backendRefs:
                      items:
                        properties:
                          filters:
                            items:
                              properties:
                                cors:
                                  properties:
                                    allowCredentials: {type: boolean}
                                    allowHeaders:
                                      items: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                      maxItems: 64
                                      type: array
                                      x-kubernetes-list-type: set
                                      x-kubernetes-validations:
                                      - message: AllowHeaders cannot contain '*' alongside other methods
                                        rule: '!(''*'' in self && self.size() > 1)'
                                    allowMethods:
                                      items: {enum: [GET, HEAD, POST, PUT, DELETE, CONNECT, OPTIONS, TRACE, PATCH, '*'], type: string}
                                      maxItems: 9
                                      type: array
                                      x-kubernetes-list-type: set
                                      x-kubernetes-validations:
                                      - message: AllowMethods cannot contain '*' alongside other methods
                                        rule: '!(''*'' in self && self.size() > 1)'
                                    allowOrigins:
                                      items:
                                        maxLength: 253
                                        minLength: 1
                                        pattern: (^\*$)|(^(http(s)?):\/\/(((\*\.)?([a-zA-Z0-9\-]+\.)*[a-zA-Z0-9-]+|\*)(:([0-9]{1,5}))?)$)
                                        type: string
                                      maxItems: 64
                                      type: array
                                      x-kubernetes-list-type: set
                                      x-kubernetes-validations:
                                      - message: AllowOrigins cannot contain '*' alongside other origins
                                        rule: '!(''*'' in self && self.size() > 1)'
                                    exposeHeaders:
                                      items: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                      maxItems: 64
                                      type: array
                                      x-kubernetes-list-type: set
                                    maxAge: {default: 5, format: int32, minimum: 1, type: integer}
                                  type: object
                                extensionRef:
                                  properties:
                                    group:
                                      maxLength: 253
                                      pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                      type: string
                                    kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                                    name: {maxLength: 253, minLength: 1, type: string}
                                  required: [group, kind, name]
                                  type: object
                                requestHeaderModifier:
                                  properties:
                                    add:
                                      items:
                                        properties:
                                          name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                          value: {maxLength: 4096, minLength: 1, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 16
                                      type: array
                                      x-kubernetes-list-map-keys: [name]
                                      x-kubernetes-list-type: map
                                    remove: {items: {type: string}, maxItems: 16, type: array, x-kubernetes-list-type: set}
                                    set:
                                      items:
                                        properties:
                                          name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                          value: {maxLength: 4096, minLength: 1, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 16
                                      type: array
                                      x-kubernetes-list-map-keys: [name]
                                      x-kubernetes-list-type: map
                                  type: object
                                requestMirror:
                                  properties:
                                    backendRef:
                                      properties:
                                        group:
                                          default: ''
                                          maxLength: 253
                                          pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                          type: string
                                        kind:
                                          default: Service
                                          maxLength: 63
                                          minLength: 1
                                          pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                                          type: string
                                        name: {maxLength: 253, minLength: 1, type: string}
                                        namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                                        port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                                      required: [name]
                                      type: object
                                      x-kubernetes-validations:
                                      - message: Must have port for Service reference
                                        rule: '(size(self.group) == 0 && self.kind == ''Service'') ? has(self.port) : true'
                                    fraction:
                                      properties:
                                        denominator: {default: 100, format: int32, minimum: 1, type: integer}
                                        numerator: {format: int32, minimum: 0, type: integer}
                                      required: [numerator]
                                      type: object
                                      x-kubernetes-validations:
                                      - {message: numerator must be less than or equal to denominator, rule: self.numerator <= self.denominator}
                                    percent: {format: int32, maximum: 100, minimum: 0, type: integer}
                                  required: [backendRef]
                                  type: object
                                  x-kubernetes-validations:
                                  - message: Only one of percent or fraction may be specified in HTTPRequestMirrorFilter
                                    rule: '!(has(self.percent) && has(self.fraction))'
                                requestRedirect:
                                  properties:
                                    hostname:
                                      maxLength: 253
                                      minLength: 1
                                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                      type: string
                                    path:
                                      properties:
                                        replaceFullPath: {maxLength: 1024, type: string}
                                        replacePrefixMatch: {maxLength: 1024, type: string}
                                        type: {enum: [ReplaceFullPath, ReplacePrefixMatch], type: string}
                                      required: [type]
                                      type: object
                                      x-kubernetes-validations:
                                      - message: replaceFullPath must be specified when type is set to 'ReplaceFullPath'
                                        rule: 'self.type == ''ReplaceFullPath'' ? has(self.replaceFullPath) : true'
                                      - message: type must be 'ReplaceFullPath' when replaceFullPath is set
                                        rule: 'has(self.replaceFullPath) ? self.type == ''ReplaceFullPath'' : true'
                                      - message: replacePrefixMatch must be specified when type is set to 'ReplacePrefixMatch'
                                        rule: 'self.type == ''ReplacePrefixMatch'' ? has(self.replacePrefixMatch) : true'
                                      - message: type must be 'ReplacePrefixMatch' when replacePrefixMatch is set
                                        rule: 'has(self.replacePrefixMatch) ? self.type == ''ReplacePrefixMatch'' : true'
                                    port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                                    scheme: {enum: [http, https], type: string}
                                    statusCode: {default: 302, enum: [301, 302, 303, 307, 308], type: integer}
                                  type: object
                                responseHeaderModifier:
                                  properties:
                                    add:
                                      items:
                                        properties:
                                          name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                          value: {maxLength: 4096, minLength: 1, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 16
                                      type: array
                                      x-kubernetes-list-map-keys: [name]
                                      x-kubernetes-list-type: map
                                    remove: {items: {type: string}, maxItems: 16, type: array, x-kubernetes-list-type: set}
                                    set:
                                      items:
                                        properties:
                                          name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                          value: {maxLength: 4096, minLength: 1, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 16
                                      type: array
                                      x-kubernetes-list-map-keys: [name]
                                      x-kubernetes-list-type: map
                                  type: object
                                type:
                                  enum:
                                  - RequestHeaderModifier
                                  - ResponseHeaderModifier
                                  - RequestMirror
                                  - RequestRedirect
                                  - URLRewrite
                                  - ExtensionRef
                                  - CORS
                                  type: string
                                urlRewrite:
                                  properties:
                                    hostname:
                                      maxLength: 253
                                      minLength: 1
                                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                      type: string
                                    path:
                                      properties:
                                        replaceFullPath: {maxLength: 1024, type: string}
                                        replacePrefixMatch: {maxLength: 1024, type: string}
                                        type: {enum: [ReplaceFullPath, ReplacePrefixMatch], type: string}
                                      required: [type]
                                      type: object
                                      x-kubernetes-validations:
                                      - message: replaceFullPath must be specified when type is set to 'ReplaceFullPath'
                                        rule: 'self.type == ''ReplaceFullPath'' ? has(self.replaceFullPath) : true'
                                      - message: type must be 'ReplaceFullPath' when replaceFullPath is set
                                        rule: 'has(self.replaceFullPath) ? self.type == ''ReplaceFullPath'' : true'
                                      - message: replacePrefixMatch must be specified when type is set to 'ReplacePrefixMatch'
                                        rule: 'self.type == ''ReplacePrefixMatch'' ? has(self.replacePrefixMatch) : true'
                                      - message: type must be 'ReplacePrefixMatch' when replacePrefixMatch is set
                                        rule: 'has(self.replacePrefixMatch) ? self.type == ''ReplacePrefixMatch'' : true'
                                  type: object
                              required: [type]
                              type: object
                              x-kubernetes-validations:
                              - {message: filter.cors must be nil if the filter.type is not CORS, rule: '!(has(self.cors) && self.type != ''CORS'')'}
                              - {message: filter.cors must be specified for CORS filter.type, rule: '!(!has(self.cors) && self.type == ''CORS'')'}
                              - message: filter.requestHeaderModifier must be nil if the filter.type is not RequestHeaderModifier
                                rule: '!(has(self.requestHeaderModifier) && self.type != ''RequestHeaderModifier'')'
                              - message: filter.requestHeaderModifier must be specified for RequestHeaderModifier filter.type
                                rule: '!(!has(self.requestHeaderModifier) && self.type == ''RequestHeaderModifier'')'
                              - message: filter.responseHeaderModifier must be nil if the filter.type is not ResponseHeaderModifier
                                rule: '!(has(self.responseHeaderModifier) && self.type != ''ResponseHeaderModifier'')'
                              - message: filter.responseHeaderModifier must be specified for ResponseHeaderModifier filter.type
                                rule: '!(!has(self.responseHeaderModifier) && self.type == ''ResponseHeaderModifier'')'
                              - message: filter.requestMirror must be nil if the filter.type is not RequestMirror
                                rule: '!(has(self.requestMirror) && self.type != ''RequestMirror'')'
                              - message: filter.requestMirror must be specified for RequestMirror filter.type
                                rule: '!(!has(self.requestMirror) && self.type == ''RequestMirror'')'
                              - message: filter.requestRedirect must be nil if the filter.type is not RequestRedirect
                                rule: '!(has(self.requestRedirect) && self.type != ''RequestRedirect'')'
                              - message: filter.requestRedirect must be specified for RequestRedirect filter.type
                                rule: '!(!has(self.requestRedirect) && self.type == ''RequestRedirect'')'
                              - message: filter.urlRewrite must be nil if the filter.type is not URLRewrite
                                rule: '!(has(self.urlRewrite) && self.type != ''URLRewrite'')'
                              - message: filter.urlRewrite must be specified for URLRewrite filter.type
                                rule: '!(!has(self.urlRewrite) && self.type == ''URLRewrite'')'
                              - message: filter.extensionRef must be nil if the filter.type is not ExtensionRef
                                rule: '!(has(self.extensionRef) && self.type != ''ExtensionRef'')'
                              - message: filter.extensionRef must be specified for ExtensionRef filter.type
                                rule: '!(!has(self.extensionRef) && self.type == ''ExtensionRef'')'
                            maxItems: 16
                            type: array
                            x-kubernetes-list-type: atomic
                            x-kubernetes-validations:
                            - message: May specify either httpRouteFilterRequestRedirect or httpRouteFilterRequestRewrite, but not both
                              rule: '!(self.exists(f, f.type == ''RequestRedirect'') && self.exists(f, f.type == ''URLRewrite''))'
                            - {message: CORS filter cannot be repeated, rule: 'self.filter(f, f.type == ''CORS'').size() <= 1'}
                            - message: RequestHeaderModifier filter cannot be repeated
                              rule: self.filter(f, f.type == 'RequestHeaderModifier').size() <= 1
                            - message: ResponseHeaderModifier filter cannot be repeated
                              rule: self.filter(f, f.type == 'ResponseHeaderModifier').size() <= 1
                            - {message: RequestRedirect filter cannot be repeated, rule: 'self.filter(f, f.type == ''RequestRedirect'').size() <= 1'}
                            - {message: URLRewrite filter cannot be repeated, rule: 'self.filter(f, f.type == ''URLRewrite'').size() <= 1'}
                          group:
                            default: ''
                            maxLength: 253
                            pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                            type: string
                          kind: {default: Service, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                          name: {maxLength: 253, minLength: 1, type: string}
                          namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                          port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                          weight: {default: 1, format: int32, maximum: 1000000, minimum: 0, type: integer}
                        required: [name]
                        type: object
                        x-kubernetes-validations:
                        - message: Must have port for Service reference
                          rule: '(size(self.group) == 0 && self.kind == ''Service'') ? has(self.port) : true'
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                    filters:
                      items:
                        properties:
                          cors:
                            properties:
                              allowCredentials: {type: boolean}
                              allowHeaders:
                                items: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                maxItems: 64
                                type: array
                                x-kubernetes-list-type: set
                                x-kubernetes-validations:
                                - {message: AllowHeaders cannot contain '*' alongside other methods, rule: '!(''*'' in self && self.size() > 1)'}
                              allowMethods:
                                items: {enum: [GET, HEAD, POST, PUT, DELETE, CONNECT, OPTIONS, TRACE, PATCH, '*'], type: string}
                                maxItems: 9
                                type: array
                                x-kubernetes-list-type: set
                                x-kubernetes-validations:
                                - {message: AllowMethods cannot contain '*' alongside other methods, rule: '!(''*'' in self && self.size() > 1)'}
                              allowOrigins:
                                items:
                                  maxLength: 253
                                  minLength: 1
                                  pattern: (^\*$)|(^(http(s)?):\/\/(((\*\.)?([a-zA-Z0-9\-]+\.)*[a-zA-Z0-9-]+|\*)(:([0-9]{1,5}))?)$)
                                  type: string
                                maxItems: 64
                                type: array
                                x-kubernetes-list-type: set
                                x-kubernetes-validations:
                                - {message: AllowOrigins cannot contain '*' alongside other origins, rule: '!(''*'' in self && self.size() > 1)'}
                              exposeHeaders:
                                items: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                maxItems: 64
                                type: array
                                x-kubernetes-list-type: set
                              maxAge: {default: 5, format: int32, minimum: 1, type: integer}
                            type: object
                          extensionRef:
                            properties:
                              group: {maxLength: 253, pattern: '^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                              kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                              name: {maxLength: 253, minLength: 1, type: string}
                            required: [group, kind, name]
                            type: object
                          requestHeaderModifier:
                            properties:
                              add:
                                items:
                                  properties:
                                    name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                    value: {maxLength: 4096, minLength: 1, type: string}
                                  required: [name, value]
                                  type: object
                                maxItems: 16
                                type: array
                                x-kubernetes-list-map-keys: [name]
                                x-kubernetes-list-type: map
                              remove: {items: {type: string}, maxItems: 16, type: array, x-kubernetes-list-type: set}
                              set:
                                items:
                                  properties:
                                    name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                    value: {maxLength: 4096, minLength: 1, type: string}
                                  required: [name, value]
                                  type: object
                                maxItems: 16
                                type: array
                                x-kubernetes-list-map-keys: [name]
                                x-kubernetes-list-type: map
                            type: object
                          requestMirror:
                            properties:
                              backendRef:
                                properties:
                                  group:
                                    default: ''
                                    maxLength: 253
                                    pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                    type: string
                                  kind:
                                    default: Service
                                    maxLength: 63
                                    minLength: 1
                                    pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                                    type: string
                                  name: {maxLength: 253, minLength: 1, type: string}
                                  namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                                  port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                                required: [name]
                                type: object
                                x-kubernetes-validations:
                                - message: Must have port for Service reference
                                  rule: '(size(self.group) == 0 && self.kind == ''Service'') ? has(self.port) : true'
                              fraction:
                                properties:
                                  denominator: {default: 100, format: int32, minimum: 1, type: integer}
                                  numerator: {format: int32, minimum: 0, type: integer}
                                required: [numerator]
                                type: object
                                x-kubernetes-validations:
                                - {message: numerator must be less than or equal to denominator, rule: self.numerator <= self.denominator}
                              percent: {format: int32, maximum: 100, minimum: 0, type: integer}
                            required: [backendRef]
                            type: object
                            x-kubernetes-validations:
                            - message: Only one of percent or fraction may be specified in HTTPRequestMirrorFilter
                              rule: '!(has(self.percent) && has(self.fraction))'
                          requestRedirect:
                            properties:
                              hostname:
                                maxLength: 253
                                minLength: 1
                                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                type: string
                              path:
                                properties:
                                  replaceFullPath: {maxLength: 1024, type: string}
                                  replacePrefixMatch: {maxLength: 1024, type: string}
                                  type: {enum: [ReplaceFullPath, ReplacePrefixMatch], type: string}
                                required: [type]
                                type: object
                                x-kubernetes-validations:
                                - message: replaceFullPath must be specified when type is set to 'ReplaceFullPath'
                                  rule: 'self.type == ''ReplaceFullPath'' ? has(self.replaceFullPath) : true'
                                - message: type must be 'ReplaceFullPath' when replaceFullPath is set
                                  rule: 'has(self.replaceFullPath) ? self.type == ''ReplaceFullPath'' : true'
                                - message: replacePrefixMatch must be specified when type is set to 'ReplacePrefixMatch'
                                  rule: 'self.type == ''ReplacePrefixMatch'' ? has(self.replacePrefixMatch) : true'
                                - message: type must be 'ReplacePrefixMatch' when replacePrefixMatch is set
                                  rule: 'has(self.replacePrefixMatch) ? self.type == ''ReplacePrefixMatch'' : true'
                              port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                              scheme: {enum: [http, https], type: string}
                              statusCode: {default: 302, enum: [301, 302, 303, 307, 308], type: integer}
                            type: object
                          responseHeaderModifier:
                            properties:
                              add:
                                items:
                                  properties:
                                    name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                    value: {maxLength: 4096, minLength: 1, type: string}
                                  required: [name, value]
                                  type: object
                                maxItems: 16
                                type: array
                                x-kubernetes-list-map-keys: [name]
                                x-kubernetes-list-type: map
                              remove: {items: {type: string}, maxItems: 16, type: array, x-kubernetes-list-type: set}
                              set:
                                items:
                                  properties:
                                    name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                    value: {maxLength: 4096, minLength: 1, type: string}
                                  required: [name, value]
                                  type: object
                                maxItems: 16
                                type: array
                                x-kubernetes-list-map-keys: [name]
                                x-kubernetes-list-type: map
                            type: object
                          type:
                            enum: [RequestHeaderModifier, ResponseHeaderModifier, RequestMirror, RequestRedirect, URLRewrite, ExtensionRef, CORS]
                            type: string
                          urlRewrite:
                            properties:
                              hostname:
                                maxLength: 253
                                minLength: 1
                                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                type: string
                              path:
                                properties:
                                  replaceFullPath: {maxLength: 1024, type: string}
                                  replacePrefixMatch: {maxLength: 1024, type: string}
                                  type: {enum: [ReplaceFullPath, ReplacePrefixMatch], type: string}
                                required: [type]
                                type: object
                                x-kubernetes-validations:
                                - message: replaceFullPath must be specified when type is set to 'ReplaceFullPath'
                                  rule: 'self.type == ''ReplaceFullPath'' ? has(self.replaceFullPath) : true'
                                - message: type must be 'ReplaceFullPath' when replaceFullPath is set
                                  rule: 'has(self.replaceFullPath) ? self.type == ''ReplaceFullPath'' : true'
                                - message: replacePrefixMatch must be specified when type is set to 'ReplacePrefixMatch'
                                  rule: 'self.type == ''ReplacePrefixMatch'' ? has(self.replacePrefixMatch) : true'
                                - message: type must be 'ReplacePrefixMatch' when replacePrefixMatch is set
                                  rule: 'has(self.replacePrefixMatch) ? self.type == ''ReplacePrefixMatch'' : true'
                            type: object
                        required: [type]
                        type: object
                        x-kubernetes-validations:
                        - {message: filter.cors must be nil if the filter.type is not CORS, rule: '!(has(self.cors) && self.type != ''CORS'')'}
                        - {message: filter.cors must be specified for CORS filter.type, rule: '!(!has(self.cors) && self.type == ''CORS'')'}
                        - message: filter.requestHeaderModifier must be nil if the filter.type is not RequestHeaderModifier
                          rule: '!(has(self.requestHeaderModifier) && self.type != ''RequestHeaderModifier'')'
                        - message: filter.requestHeaderModifier must be specified for RequestHeaderModifier filter.type
                          rule: '!(!has(self.requestHeaderModifier) && self.type == ''RequestHeaderModifier'')'
                        - message: filter.responseHeaderModifier must be nil if the filter.type is not ResponseHeaderModifier
                          rule: '!(has(self.responseHeaderModifier) && self.type != ''ResponseHeaderModifier'')'
                        - message: filter.responseHeaderModifier must be specified for ResponseHeaderModifier filter.type
                          rule: '!(!has(self.responseHeaderModifier) && self.type == ''ResponseHeaderModifier'')'
                        - message: filter.requestMirror must be nil if the filter.type is not RequestMirror
                          rule: '!(has(self.requestMirror) && self.type != ''RequestMirror'')'
                        - message: filter.requestMirror must be specified for RequestMirror filter.type
                          rule: '!(!has(self.requestMirror) && self.type == ''RequestMirror'')'
                        - message: filter.requestRedirect must be nil if the filter.type is not RequestRedirect
                          rule: '!(has(self.requestRedirect) && self.type != ''RequestRedirect'')'
                        - message: filter.requestRedirect must be specified for RequestRedirect filter.type
                          rule: '!(!has(self.requestRedirect) && self.type == ''RequestRedirect'')'
                        - message: filter.urlRewrite must be nil if the filter.type is not URLRewrite
                          rule: '!(has(self.urlRewrite) && self.type != ''URLRewrite'')'
                        - message: filter.urlRewrite must be specified for URLRewrite filter.type
                          rule: '!(!has(self.urlRewrite) && self.type == ''URLRewrite'')'
                        - message: filter.extensionRef must be nil if the filter.type is not ExtensionRef
                          rule: '!(has(self.extensionRef) && self.type != ''ExtensionRef'')'
                        - message: filter.extensionRef must be specified for ExtensionRef filter.type
                          rule: '!(!has(self.extensionRef) && self.type == ''ExtensionRef'')'
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                      x-kubernetes-validations:
                      - message: May specify either httpRouteFilterRequestRedirect or httpRouteFilterRequestRewrite, but not both
                        rule: '!(self.exists(f, f.type == ''RequestRedirect'') && self.exists(f, f.type == ''URLRewrite''))'
                      - {message: CORS filter cannot be repeated, rule: 'self.filter(f, f.type == ''CORS'').size() <= 1'}
                      - message: RequestHeaderModifier filter cannot be repeated
                        rule: self.filter(f, f.type == 'RequestHeaderModifier').size() <= 1
                      - message: ResponseHeaderModifier filter cannot be repeated
                        rule: self.filter(f, f.type == 'ResponseHeaderModifier').size() <= 1
                      - {message: RequestRedirect filter cannot be repeated, rule: 'self.filter(f, f.type == ''RequestRedirect'').size() <= 1'}
                      - {message: URLRewrite filter cannot be repeated, rule: 'self.filter(f, f.type == ''URLRewrite'').size() <= 1'}
                    matches:
                      default: [{path: {type: PathPrefix, value: /}}]
                      items:
                        properties:
                          headers:
                            items:
                              properties:
                                name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                type: {default: Exact, enum: [Exact, RegularExpression], type: string}
                                value: {maxLength: 4096, minLength: 1, type: string}
                              required: [name, value]
                              type: object
                            maxItems: 16
                            type: array
                            x-kubernetes-list-map-keys: [name]
                            x-kubernetes-list-type: map
                          method: {enum: [GET, HEAD, POST, PUT, DELETE, CONNECT, OPTIONS, TRACE, PATCH], type: string}
                          path:
                            default: {type: PathPrefix, value: /}
                            properties:
                              type: {default: PathPrefix, enum: [Exact, PathPrefix, RegularExpression], type: string}
                              value: {default: /, maxLength: 1024, type: string}
                            type: object
                            x-kubernetes-validations:
                            - message: value must be an absolute path and start with '/' when type one of ['Exact', 'PathPrefix']
                              rule: '(self.type in [''Exact'',''PathPrefix'']) ? self.value.startsWith(''/'') : true'
                            - message: must not contain '//' when type one of ['Exact', 'PathPrefix']
                              rule: '(self.type in [''Exact'',''PathPrefix'']) ? !self.value.contains(''//'') : true'
                            - message: must not contain '/./' when type one of ['Exact', 'PathPrefix']
                              rule: '(self.type in [''Exact'',''PathPrefix'']) ? !self.value.contains(''/./'') : true'
                            - message: must not contain '/../' when type one of ['Exact', 'PathPrefix']
                              rule: '(self.type in [''Exact'',''PathPrefix'']) ? !self.value.contains(''/../'') : true'
                            - message: must not contain '%2f' when type one of ['Exact', 'PathPrefix']
                              rule: '(self.type in [''Exact'',''PathPrefix'']) ? !self.value.contains(''%2f'') : true'
                            - message: must not contain '%2F' when type one of ['Exact', 'PathPrefix']
                              rule: '(self.type in [''Exact'',''PathPrefix'']) ? !self.value.contains(''%2F'') : true'
                            - message: must not contain '#' when type one of ['Exact', 'PathPrefix']
                              rule: '(self.type in [''Exact'',''PathPrefix'']) ? !self.value.contains(''#'') : true'
                            - message: must not end with '/..' when type one of ['Exact', 'PathPrefix']
                              rule: '(self.type in [''Exact'',''PathPrefix'']) ? !self.value.endsWith(''/..'') : true'
                            - message: must not end with '/.' when type one of ['Exact', 'PathPrefix']
                              rule: '(self.type in [''Exact'',''PathPrefix'']) ? !self.value.endsWith(''/.'') : true'
                            - message: type must be one of ['Exact', 'PathPrefix', 'RegularExpression']
                              rule: self.type in ['Exact','PathPrefix'] || self.type == 'RegularExpression'
                            - message: must only contain valid characters (matching ^(?:[-A-Za-z0-9/._~!$&'()*+,;=:@]|[%][0-9a-fA-F]{2})+$) for types ['Exact', 'PathPrefix']
                              rule: '(self.type in [''Exact'',''PathPrefix'']) ? self.value.matches(r"""^(?:[-A-Za-z0-9/._~!$&''()*+,;=:@]|[%][0-9a-fA-F]{2})+$""") : true'
                          queryParams:
                            items:
                              properties:
                                name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                type: {default: Exact, enum: [Exact, RegularExpression], type: string}
                                value: {maxLength: 1024, minLength: 1, type: string}
                              required: [name, value]
                              type: object
                            maxItems: 16
                            type: array
                            x-kubernetes-list-map-keys: [name]
                            x-kubernetes-list-type: map
                        type: object
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                    name: {maxLength: 253, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                    timeouts:
                      properties:
                        backendRequest: {pattern: '^([0-9]{1,5}(h|m|s|ms)){1,4}$', type: string}
                        request: {pattern: '^([0-9]{1,5}(h|m|s|ms)){1,4}$', type: string}
                      type: object
                      x-kubernetes-validations:
                      - message: backendRequest timeout cannot be longer than request timeout
                        rule: '!(has(self.request) && has(self.backendRequest) && duration(self.request) != duration(''0s'') && duration(self.backendRequest) > duration(self.request))'
                  type: object
                  x-kubernetes-validations:
                  - message: RequestRedirect filter must not be used together with backendRefs
                    rule: '(has(self.backendRefs) && size(self.backendRefs) > 0) ? (!has(self.filters) || self.filters.all(f, !has(f.requestRedirect))): true'
                  - message: When using RequestRedirect filter with path.replacePrefixMatch, exactly one PathPrefix match must be specified
                    rule: '(has(self.filters) && self.filters.exists_one(f, has(f.requestRedirect) && has(f.requestRedirect.path) && f.requestRedirect.path.type == ''ReplacePrefixMatch'' && has(f.requestRedirect.path.replacePrefixMatch))) ? ((size(self.matches) != 1 || !has(self.matches[0].path) || self.matches[0].path.type != ''PathPrefix'') ? false : true) : true'
                  - message: When using URLRewrite filter with path.replacePrefixMatch, exactly one PathPrefix match must be specified
                    rule: '(has(self.filters) && self.filters.exists_one(f, has(f.urlRewrite) && has(f.urlRewrite.path) && f.urlRewrite.path.type == ''ReplacePrefixMatch'' && has(f.urlRewrite.path.replacePrefixMatch))) ? ((size(self.matches) != 1 || !has(self.matches[0].path) || self.matches[0].path.type != ''PathPrefix'') ? false : true) : true'
                  - message: Within backendRefs, when using RequestRedirect filter with path.replacePrefixMatch, exactly one PathPrefix match must be specified
                    rule: '(has(self.backendRefs) && self.backendRefs.exists_one(b, (has(b.filters) && b.filters.exists_one(f, has(f.requestRedirect) && has(f.requestRedirect.path) && f.requestRedirect.path.type == ''ReplacePrefixMatch'' && has(f.requestRedirect.path.replacePrefixMatch))) )) ? ((size(self.matches) != 1 || !has(self.matches[0].path) || self.matches[0].path.type != ''PathPrefix'') ? false : true) : true'
                  - message: Within backendRefs, When using URLRewrite filter with path.replacePrefixMatch, exactly one PathPrefix match must be specified
                    rule: '(has(self.backendRefs) && self.backendRefs.exists_one(b, (has(b.filters) && b.filters.exists_one(f, has(f.urlRewrite) && has(f.urlRewrite.path) && f.urlRewrite.path.type == ''ReplacePrefixMatch'' && has(f.urlRewrite.path.replacePrefixMatch))) )) ? ((size(self.matches) != 1 || !has(self.matches[0].path) || self.matches[0].path.type != ''PathPrefix'') ? false : true) : true'
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: While 16 rules and 64 matches per rule are allowed, the total number of matches across all rules in a route must be less than 128
                  rule: '(self.size() > 0 ? self[0].matches.size() : 0) + (self.size() > 1 ? self[1].matches.size() : 0) + (self.size() > 2 ? self[2].matches.size() : 0) + (self.size() > 3 ? self[3].matches.size() : 0) + (self.size() > 4 ? self[4].matches.size() : 0) + (self.size() > 5 ? self[5].matches.size() : 0) + (self.size() > 6 ? self[6].matches.size() : 0) + (self.size() > 7 ? self[7].matches.size() : 0) + (self.size() > 8 ? self[8].matches.size() : 0) + (self.size() > 9 ? self[9].matches.size() : 0) + (self.size() > 10 ? self[10].matches.size() : 0) + (self.size() > 11 ? self[11].matches.size() : 0) + (self.size() > 12 ? self[12].matches.size() : 0) + (self.size() > 13 ? self[13].matches.size() : 0) + (self.size() > 14 ? self[14].matches.size() : 0) + (self.size() > 15 ? self[15].matches.size() : 0) <= 128'
            type: object
          status:
            properties:
              parents:
                items:
                  properties:
                    conditions:
                      items:
                        properties:
                          lastTransitionTime: {format: date-time, type: string}
                          message: {maxLength: 32768, type: string}
                          observedGeneration: {format: int64, minimum: 0, type: integer}
                          reason: {maxLength: 1024, minLength: 1, pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$', type: string}
                          status: {enum: ['True', 'False', Unknown], type: string}
                          type:
                            maxLength: 316
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                            type: string
                        required: [lastTransitionTime, message, reason, status, type]
                        type: object
                      maxItems: 8
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys: [type]
                      x-kubernetes-list-type: map
                    controllerName:
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$
                      type: string
                    parentRef:
                      properties:
                        group:
                          default: gateway.networking.k8s.io
                          maxLength: 253
                          pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        kind: {default: Gateway, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                        name: {maxLength: 253, minLength: 1, type: string}
                        namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                        port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                        sectionName:
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                      required: [name]
                      type: object
                  required: [conditions, controllerName, parentRef]
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
            required: [parents]
            type: object
        required: [spec]
        type: object
    served: true
    storage: true
    subresources: {status: {}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    api-approved.kubernetes.io: https://github.com/kubernetes-sigs/gateway-api/pull/4530
    gateway.networking.k8s.io/bundle-version: v1.6.1
    gateway.networking.k8s.io/channel: standard
  name: grpcroutes.gateway.networking.k8s.io
spec:
  group: gateway.networking.k8s.io
  names: {categories: [gateway-api], kind: GRPCRoute, listKind: GRPCRouteList, plural: grpcroutes, singular: grpcroute}
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.hostnames, name: Hostnames, type: string}
    - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
    name: v1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              hostnames:
                items:
                  maxLength: 253
                  minLength: 1
                  pattern: ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                  type: string
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              parentRefs:
                items:
                  properties:
                    group:
                      default: gateway.networking.k8s.io
                      maxLength: 253
                      pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    kind: {default: Gateway, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                    name: {maxLength: 253, minLength: 1, type: string}
                    namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                    port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                    sectionName:
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                  required: [name]
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: sectionName must be specified when parentRefs includes 2 or more references to the same parent
                  rule: 'self.all(p1, self.all(p2, p1.group == p2.group && p1.kind == p2.kind && p1.name == p2.name && (((!has(p1.__namespace__) || p1.__namespace__ == '''') && (!has(p2.__namespace__) || p2.__namespace__ == '''')) || (has(p1.__namespace__) && has(p2.__namespace__) && p1.__namespace__ == p2.__namespace__ )) ? ((!has(p1.sectionName) || p1.sectionName == '''') == (!has(p2.sectionName) || p2.sectionName == '''')) : true))'
                - message: sectionName must be unique when parentRefs includes 2 or more references to the same parent
                  rule: self.all(p1, self.exists_one(p2, p1.group == p2.group && p1.kind == p2.kind && p1.name == p2.name && (((!has(p1.__namespace__) || p1.__namespace__ == '') && (!has(p2.__namespace__) || p2.__namespace__ == '')) || (has(p1.__namespace__) && has(p2.__namespace__) && p1.__namespace__ == p2.__namespace__ )) && (((!has(p1.sectionName) || p1.sectionName == '') && (!has(p2.sectionName) || p2.sectionName == '')) || (has(p1.sectionName) && has(p2.sectionName) && p1.sectionName == p2.sectionName))))
              rules:
                items:
                  properties:
                    backendRefs:
                      items:
                        properties:
                          filters:
                            items:
                              properties:
                                extensionRef:
                                  properties:
                                    group:
                                      maxLength: 253
                                      pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                      type: string
                                    kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                                    name: {maxLength: 253, minLength: 1, type: string}
                                  required: [group, kind, name]
                                  type: object
                                requestHeaderModifier:
                                  properties:
                                    add:
                                      items:
                                        properties:
                                          name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                          value: {maxLength: 4096, minLength: 1, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 16
                                      type: array
                                      x-kubernetes-list-map-keys: [name]
                                      x-kubernetes-list-type: map
                                    remove: {items: {type: string}, maxItems: 16, type: array, x-kubernetes-list-type: set}
                                    set:
                                      items:
                                        properties:
                                          name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                          value: {maxLength: 4096, minLength: 1, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 16
                                      type: array
                                      x-kubernetes-list-map-keys: [name]
                                      x-kubernetes-list-type: map
                                  type: object
                                requestMirror:
                                  properties:
                                    backendRef:
                                      properties:
                                        group:
                                          default: ''
                                          maxLength: 253
                                          pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                          type: string
                                        kind:
                                          default: Service
                                          maxLength: 63
                                          minLength: 1
                                          pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                                          type: string
                                        name: {maxLength: 253, minLength: 1, type: string}
                                        namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                                        port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                                      required: [name]
                                      type: object
                                      x-kubernetes-validations:
                                      - message: Must have port for Service reference
                                        rule: '(size(self.group) == 0 && self.kind == ''Service'') ? has(self.port) : true'
                                    fraction:
                                      properties:
                                        denominator: {default: 100, format: int32, minimum: 1, type: integer}
                                        numerator: {format: int32, minimum: 0, type: integer}
                                      required: [numerator]
                                      type: object
                                      x-kubernetes-validations:
                                      - {message: numerator must be less than or equal to denominator, rule: self.numerator <= self.denominator}
                                    percent: {format: int32, maximum: 100, minimum: 0, type: integer}
                                  required: [backendRef]
                                  type: object
                                  x-kubernetes-validations:
                                  - message: Only one of percent or fraction may be specified in HTTPRequestMirrorFilter
                                    rule: '!(has(self.percent) && has(self.fraction))'
                                responseHeaderModifier:
                                  properties:
                                    add:
                                      items:
                                        properties:
                                          name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                          value: {maxLength: 4096, minLength: 1, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 16
                                      type: array
                                      x-kubernetes-list-map-keys: [name]
                                      x-kubernetes-list-type: map
                                    remove: {items: {type: string}, maxItems: 16, type: array, x-kubernetes-list-type: set}
                                    set:
                                      items:
                                        properties:
                                          name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                          value: {maxLength: 4096, minLength: 1, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 16
                                      type: array
                                      x-kubernetes-list-map-keys: [name]
                                      x-kubernetes-list-type: map
                                  type: object
                                type: {enum: [ResponseHeaderModifier, RequestHeaderModifier, RequestMirror, ExtensionRef], type: string}
                              required: [type]
                              type: object
                              x-kubernetes-validations:
                              - message: filter.requestHeaderModifier must be nil if the filter.type is not RequestHeaderModifier
                                rule: '!(has(self.requestHeaderModifier) && self.type != ''RequestHeaderModifier'')'
                              - message: filter.requestHeaderModifier must be specified for RequestHeaderModifier filter.type
                                rule: '!(!has(self.requestHeaderModifier) && self.type == ''RequestHeaderModifier'')'
                              - message: filter.responseHeaderModifier must be nil if the filter.type is not ResponseHeaderModifier
                                rule: '!(has(self.responseHeaderModifier) && self.type != ''ResponseHeaderModifier'')'
                              - message: filter.responseHeaderModifier must be specified for ResponseHeaderModifier filter.type
                                rule: '!(!has(self.responseHeaderModifier) && self.type == ''ResponseHeaderModifier'')'
                              - message: filter.requestMirror must be nil if the filter.type is not RequestMirror
                                rule: '!(has(self.requestMirror) && self.type != ''RequestMirror'')'
                              - message: filter.requestMirror must be specified for RequestMirror filter.type
                                rule: '!(!has(self.requestMirror) && self.type == ''RequestMirror'')'
                              - message: filter.extensionRef must be nil if the filter.type is not ExtensionRef
                                rule: '!(has(self.extensionRef) && self.type != ''ExtensionRef'')'
                              - message: filter.extensionRef must be specified for ExtensionRef filter.type
                                rule: '!(!has(self.extensionRef) && self.type == ''ExtensionRef'')'
                            maxItems: 16
                            type: array
                            x-kubernetes-list-type: atomic
                            x-kubernetes-validations:
                            - message: RequestHeaderModifier filter cannot be repeated
                              rule: self.filter(f, f.type == 'RequestHeaderModifier').size() <= 1
                            - message: ResponseHeaderModifier filter cannot be repeated
                              rule: self.filter(f, f.type == 'ResponseHeaderModifier').size() <= 1
                          group:
                            default: ''
                            maxLength: 253
                            pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                            type: string
                          kind: {default: Service, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                          name: {maxLength: 253, minLength: 1, type: string}
                          namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                          port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                          weight: {default: 1, format: int32, maximum: 1000000, minimum: 0, type: integer}
                        required: [name]
                        type: object
                        x-kubernetes-validations:
                        - message: Must have port for Service reference
                          rule: '(size(self.group) == 0 && self.kind == ''Service'') ? has(self.port) : true'
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                    filters:
                      items:
                        properties:
                          extensionRef:
                            properties:
                              group: {maxLength: 253, pattern: '^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                              kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                              name: {maxLength: 253, minLength: 1, type: string}
                            required: [group, kind, name]
                            type: object
                          requestHeaderModifier:
                            properties:
                              add:
                                items:
                                  properties:
                                    name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                    value: {maxLength: 4096, minLength: 1, type: string}
                                  required: [name, value]
                                  type: object
                                maxItems: 16
                                type: array
                                x-kubernetes-list-map-keys: [name]
                                x-kubernetes-list-type: map
                              remove: {items: {type: string}, maxItems: 16, type: array, x-kubernetes-list-type: set}
                              set:
                                items:
                                  properties:
                                    name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                    value: {maxLength: 4096, minLength: 1, type: string}
                                  required: [name, value]
                                  type: object
                                maxItems: 16
                                type: array
                                x-kubernetes-list-map-keys: [name]
                                x-kubernetes-list-type: map
                            type: object
                          requestMirror:
                            properties:
                              backendRef:
                                properties:
                                  group:
                                    default: ''
                                    maxLength: 253
                                    pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                    type: string
                                  kind:
                                    default: Service
                                    maxLength: 63
                                    minLength: 1
                                    pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                                    type: string
                                  name: {maxLength: 253, minLength: 1, type: string}
                                  namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                                  port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                                required: [name]
                                type: object
                                x-kubernetes-validations:
                                - message: Must have port for Service reference
                                  rule: '(size(self.group) == 0 && self.kind == ''Service'') ? has(self.port) : true'
                              fraction:
                                properties:
                                  denominator: {default: 100, format: int32, minimum: 1, type: integer}
                                  numerator: {format: int32, minimum: 0, type: integer}
                                required: [numerator]
                                type: object
                                x-kubernetes-validations:
                                - {message: numerator must be less than or equal to denominator, rule: self.numerator <= self.denominator}
                              percent: {format: int32, maximum: 100, minimum: 0, type: integer}
                            required: [backendRef]
                            type: object
                            x-kubernetes-validations:
                            - message: Only one of percent or fraction may be specified in HTTPRequestMirrorFilter
                              rule: '!(has(self.percent) && has(self.fraction))'
                          responseHeaderModifier:
                            properties:
                              add:
                                items:
                                  properties:
                                    name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                    value: {maxLength: 4096, minLength: 1, type: string}
                                  required: [name, value]
                                  type: object
                                maxItems: 16
                                type: array
                                x-kubernetes-list-map-keys: [name]
                                x-kubernetes-list-type: map
                              remove: {items: {type: string}, maxItems: 16, type: array, x-kubernetes-list-type: set}
                              set:
                                items:
                                  properties:
                                    name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                    value: {maxLength: 4096, minLength: 1, type: string}
                                  required: [name, value]
                                  type: object
                                maxItems: 16
                                type: array
                                x-kubernetes-list-map-keys: [name]
                                x-kubernetes-list-type: map
                            type: object
                          type: {enum: [ResponseHeaderModifier, RequestHeaderModifier, RequestMirror, ExtensionRef], type: string}
                        required: [type]
                        type: object
                        x-kubernetes-validations:
                        - message: filter.requestHeaderModifier must be nil if the filter.type is not RequestHeaderModifier
                          rule: '!(has(self.requestHeaderModifier) && self.type != ''RequestHeaderModifier'')'
                        - message: filter.requestHeaderModifier must be specified for RequestHeaderModifier filter.type
                          rule: '!(!has(self.requestHeaderModifier) && self.type == ''RequestHeaderModifier'')'
                        - message: filter.responseHeaderModifier must be nil if the filter.type is not ResponseHeaderModifier
                          rule: '!(has(self.responseHeaderModifier) && self.type != ''ResponseHeaderModifier'')'
                        - message: filter.responseHeaderModifier must be specified for ResponseHeaderModifier filter.type
                          rule: '!(!has(self.responseHeaderModifier) && self.type == ''ResponseHeaderModifier'')'
                        - message: filter.requestMirror must be nil if the filter.type is not RequestMirror
                          rule: '!(has(self.requestMirror) && self.type != ''RequestMirror'')'
                        - message: filter.requestMirror must be specified for RequestMirror filter.type
                          rule: '!(!has(self.requestMirror) && self.type == ''RequestMirror'')'
                        - message: filter.extensionRef must be nil if the filter.type is not ExtensionRef
                          rule: '!(has(self.extensionRef) && self.type != ''ExtensionRef'')'
                        - message: filter.extensionRef must be specified for ExtensionRef filter.type
                          rule: '!(!has(self.extensionRef) && self.type == ''ExtensionRef'')'
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                      x-kubernetes-validations:
                      - message: RequestHeaderModifier filter cannot be repeated
                        rule: self.filter(f, f.type == 'RequestHeaderModifier').size() <= 1
                      - message: ResponseHeaderModifier filter cannot be repeated
                        rule: self.filter(f, f.type == 'ResponseHeaderModifier').size() <= 1
                    matches:
                      items:
                        properties:
                          headers:
                            items:
                              properties:
                                name: {maxLength: 256, minLength: 1, pattern: '^[A-Za-z0-9!#$%&''*+\-.^_\x60|~]+$', type: string}
                                type: {default: Exact, enum: [Exact, RegularExpression], type: string}
                                value: {maxLength: 4096, minLength: 1, type: string}
                              required: [name, value]
                              type: object
                            maxItems: 16
                            type: array
                            x-kubernetes-list-map-keys: [name]
                            x-kubernetes-list-type: map
                          method:
                            properties:
                              method: {maxLength: 1024, type: string}
                              service: {maxLength: 1024, type: string}
                              type: {default: Exact, enum: [Exact, RegularExpression], type: string}
                            type: object
                            x-kubernetes-validations:
                            - message: One or both of 'service' or 'method' must be specified
                              rule: 'has(self.type) ? has(self.service) || has(self.method) : true'
                            - message: service must only contain valid characters (matching ^(?i)\.?[a-z_][a-z_0-9]*(\.[a-z_][a-z_0-9]*)*$)
                              rule: '(!has(self.type) || self.type == ''Exact'') && has(self.service) ? self.service.matches(r"""^(?i)\.?[a-z_][a-z_0-9]*(\.[a-z_][a-z_0-9]*)*$"""): true'
                            - message: method must only contain valid characters (matching ^[A-Za-z_][A-Za-z_0-9]*$)
                              rule: '(!has(self.type) || self.type == ''Exact'') && has(self.method) ? self.method.matches(r"""^[A-Za-z_][A-Za-z_0-9]*$"""): true'
                        type: object
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                    name: {maxLength: 253, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: While 16 rules and 64 matches per rule are allowed, the total number of matches across all rules in a route must be less than 128
                  rule: '(self.size() > 0 ? (has(self[0].matches) ? self[0].matches.size() : 0) : 0) + (self.size() > 1 ? (has(self[1].matches) ? self[1].matches.size() : 0) : 0) + (self.size() > 2 ? (has(self[2].matches) ? self[2].matches.size() : 0) : 0) + (self.size() > 3 ? (has(self[3].matches) ? self[3].matches.size() : 0) : 0) + (self.size() > 4 ? (has(self[4].matches) ? self[4].matches.size() : 0) : 0) + (self.size() > 5 ? (has(self[5].matches) ? self[5].matches.size() : 0) : 0) + (self.size() > 6 ? (has(self[6].matches) ? self[6].matches.size() : 0) : 0) + (self.size() > 7 ? (has(self[7].matches) ? self[7].matches.size() : 0) : 0) + (self.size() > 8 ? (has(self[8].matches) ? self[8].matches.size() : 0) : 0) + (self.size() > 9 ? (has(self[9].matches) ? self[9].matches.size() : 0) : 0) + (self.size() > 10 ? (has(self[10].matches) ? self[10].matches.size() : 0) : 0) + (self.size() > 11 ? (has(self[11].matches) ? self[11].matches.size() : 0) : 0) + (self.size() > 12 ? (has(self[12].matches) ? self[12].matches.size() : 0) : 0) + (self.size() > 13 ? (has(self[13].matches) ? self[13].matches.size() : 0) : 0) + (self.size() > 14 ? (has(self[14].matches) ? self[14].matches.size() : 0) : 0) + (self.size() > 15 ? (has(self[15].matches) ? self[15].matches.size() : 0) : 0) <= 128'
            type: object
          status:
            properties:
              parents:
                items:
                  properties:
                    conditions:
                      items:
                        properties:
                          lastTransitionTime: {format: date-time, type: string}
                          message: {maxLength: 32768, type: string}
                          observedGeneration: {format: int64, minimum: 0, type: integer}
                          reason: {maxLength: 1024, minLength: 1, pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$', type: string}
                          status: {enum: ['True', 'False', Unknown], type: string}
                          type:
                            maxLength: 316
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                            type: string
                        required: [lastTransitionTime, message, reason, status, type]
                        type: object
                      maxItems: 8
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys: [type]
                      x-kubernetes-list-type: map
                    controllerName:
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$
                      type: string
                    parentRef:
                      properties:
                        group:
                          default: gateway.networking.k8s.io
                          maxLength: 253
                          pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        kind: {default: Gateway, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                        name: {maxLength: 253, minLength: 1, type: string}
                        namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                        port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                        sectionName:
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                      required: [name]
                      type: object
                  required: [conditions, controllerName, parentRef]
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
            required: [parents]
            type: object
        required: [spec]
        type: object
    served: true
    storage: true
    subresources: {status: {}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    api-approved.kubernetes.io: https://github.com/kubernetes-sigs/gateway-api/pull/4530
    gateway.networking.k8s.io/bundle-version: v1.6.1
    gateway.networking.k8s.io/channel: standard
  name: tlsroutes.gateway.networking.k8s.io
spec:
  group: gateway.networking.k8s.io
  names: {categories: [gateway-api], kind: TLSRoute, listKind: TLSRouteList, plural: tlsroutes, singular: tlsroute}
  scope: Namespaced
  versions:
  - additionalPrinterColumns: [{jsonPath: .metadata.creationTimestamp, name: Age, type: date}]
    name: v1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              hostnames:
                items:
                  maxLength: 253
                  minLength: 1
                  pattern: ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                  type: string
                maxItems: 1024
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - {message: Hostnames cannot contain an IP, rule: 'self.all(h, !isIP(h))'}
                - message: Hostnames must be valid based on RFC-1123
                  rule: 'self.all(h, !h.contains(''*'') ? h.matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)$'') : true)'
                - message: Wildcards on hostnames must be the first label, and the rest of hostname must be valid based on RFC-1123
                  rule: 'self.all(h, h.contains(''*'') ? (h.startsWith(''*.'') && h.substring(2).matches(''^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)$'')) : true)'
              parentRefs:
                items:
                  properties:
                    group:
                      default: gateway.networking.k8s.io
                      maxLength: 253
                      pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    kind: {default: Gateway, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                    name: {maxLength: 253, minLength: 1, type: string}
                    namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                    port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                    sectionName:
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                  required: [name]
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: sectionName must be specified when parentRefs includes 2 or more references to the same parent
                  rule: 'self.all(p1, self.all(p2, p1.group == p2.group && p1.kind == p2.kind && p1.name == p2.name && (((!has(p1.__namespace__) || p1.__namespace__ == '''') && (!has(p2.__namespace__) || p2.__namespace__ == '''')) || (has(p1.__namespace__) && has(p2.__namespace__) && p1.__namespace__ == p2.__namespace__ )) ? ((!has(p1.sectionName) || p1.sectionName == '''') == (!has(p2.sectionName) || p2.sectionName == '''')) : true))'
                - message: sectionName must be unique when parentRefs includes 2 or more references to the same parent
                  rule: self.all(p1, self.exists_one(p2, p1.group == p2.group && p1.kind == p2.kind && p1.name == p2.name && (((!has(p1.__namespace__) || p1.__namespace__ == '') && (!has(p2.__namespace__) || p2.__namespace__ == '')) || (has(p1.__namespace__) && has(p2.__namespace__) && p1.__namespace__ == p2.__namespace__ )) && (((!has(p1.sectionName) || p1.sectionName == '') && (!has(p2.sectionName) || p2.sectionName == '')) || (has(p1.sectionName) && has(p2.sectionName) && p1.sectionName == p2.sectionName))))
              rules:
                items:
                  properties:
                    backendRefs:
                      items:
                        properties:
                          group:
                            default: ''
                            maxLength: 253
                            pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                            type: string
                          kind: {default: Service, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                          name: {maxLength: 253, minLength: 1, type: string}
                          namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                          port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                          weight: {default: 1, format: int32, maximum: 1000000, minimum: 0, type: integer}
                        required: [name]
                        type: object
                        x-kubernetes-validations:
                        - message: Must have port for Service reference
                          rule: '(size(self.group) == 0 && self.kind == ''Service'') ? has(self.port) : true'
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    name: {maxLength: 253, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                  required: [backendRefs]
                  type: object
                maxItems: 1
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
            required: [hostnames, rules]
            type: object
          status:
            properties:
              parents:
                items:
                  properties:
                    conditions:
                      items:
                        properties:
                          lastTransitionTime: {format: date-time, type: string}
                          message: {maxLength: 32768, type: string}
                          observedGeneration: {format: int64, minimum: 0, type: integer}
                          reason: {maxLength: 1024, minLength: 1, pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$', type: string}
                          status: {enum: ['True', 'False', Unknown], type: string}
                          type:
                            maxLength: 316
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                            type: string
                        required: [lastTransitionTime, message, reason, status, type]
                        type: object
                      maxItems: 8
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys: [type]
                      x-kubernetes-list-type: map
                    controllerName:
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$
                      type: string
                    parentRef:
                      properties:
                        group:
                          default: gateway.networking.k8s.io
                          maxLength: 253
                          pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        kind: {default: Gateway, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                        name: {maxLength: 253, minLength: 1, type: string}
                        namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                        port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                        sectionName:
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                      required: [name]
                      type: object
                  required: [conditions, controllerName, parentRef]
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
            required: [parents]
            type: object
        required: [spec]
        type: object
    served: true
    storage: true
    subresources: {status: {}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    api-approved.kubernetes.io: https://github.com/kubernetes-sigs/gateway-api/pull/4530
    gateway.networking.k8s.io/bundle-version: v1.6.1
    gateway.networking.k8s.io/channel: standard
  name: referencegrants.gateway.networking.k8s.io
spec:
  group: gateway.networking.k8s.io
  names:
    categories: [gateway-api]
    kind: ReferenceGrant
    listKind: ReferenceGrantList
    plural: referencegrants
    shortNames: [refgrant]
    singular: referencegrant
  scope: Namespaced
  versions:
  - additionalPrinterColumns: [{jsonPath: .metadata.creationTimestamp, name: Age, type: date}]
    name: v1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              from:
                items:
                  properties:
                    group: {maxLength: 253, pattern: '^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                    kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                    namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                  required: [group, kind, namespace]
                  type: object
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              to:
                items:
                  properties:
                    group: {maxLength: 253, pattern: '^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                    kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                    name: {maxLength: 253, minLength: 1, type: string}
                  required: [group, kind]
                  type: object
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
            required: [from, to]
            type: object
        required: [spec]
        type: object
    served: true
    storage: false
    subresources: {}
  - additionalPrinterColumns: [{jsonPath: .metadata.creationTimestamp, name: Age, type: date}]
    name: v1beta1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              from:
                items:
                  properties:
                    group: {maxLength: 253, pattern: '^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                    kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                    namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                  required: [group, kind, namespace]
                  type: object
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              to:
                items:
                  properties:
                    group: {maxLength: 253, pattern: '^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                    kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                    name: {maxLength: 253, minLength: 1, type: string}
                  required: [group, kind]
                  type: object
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
            required: [from, to]
            type: object
        required: [spec]
        type: object
    served: true
    storage: true
    subresources: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    api-approved.kubernetes.io: https://github.com/kubernetes-sigs/gateway-api/pull/4530
    gateway.networking.k8s.io/bundle-version: v1.6.1
    gateway.networking.k8s.io/channel: standard
  labels: {gateway.networking.k8s.io/policy: Direct}
  name: backendtlspolicies.gateway.networking.k8s.io
spec:
  group: gateway.networking.k8s.io
  names:
    categories: [gateway-api]
    kind: BackendTLSPolicy
    listKind: BackendTLSPolicyList
    plural: backendtlspolicies
    shortNames: [btlspolicy]
    singular: backendtlspolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns: [{jsonPath: .metadata.creationTimestamp, name: Age, type: date}]
    name: v1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              options: {additionalProperties: {maxLength: 4096, minLength: 0, type: string}, maxProperties: 16, type: object}
              targetRefs:
                items:
                  properties:
                    group: {maxLength: 253, pattern: '^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                    kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                    name: {maxLength: 253, minLength: 1, type: string}
                    sectionName:
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                  required: [group, kind, name]
                  type: object
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: sectionName must be specified when targetRefs includes 2 or more references to the same target
                  rule: 'self.all(p1, self.all(p2, p1.group == p2.group && p1.kind == p2.kind && p1.name == p2.name ? ((!has(p1.sectionName) || p1.sectionName == '''') == (!has(p2.sectionName) || p2.sectionName == '''')) : true))'
                - message: sectionName must be unique when targetRefs includes 2 or more references to the same target
                  rule: self.all(p1, self.exists_one(p2, p1.group == p2.group && p1.kind == p2.kind && p1.name == p2.name && (((!has(p1.sectionName) || p1.sectionName == '') && (!has(p2.sectionName) || p2.sectionName == '')) || (has(p1.sectionName) && has(p2.sectionName) && p1.sectionName == p2.sectionName))))
              validation:
                properties:
                  caCertificateRefs:
                    items:
                      properties:
                        group: {maxLength: 253, pattern: '^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                        kind: {maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                        name: {maxLength: 253, minLength: 1, type: string}
                      required: [group, kind, name]
                      type: object
                    maxItems: 8
                    type: array
                    x-kubernetes-list-type: atomic
                  hostname: {maxLength: 253, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$', type: string}
                  subjectAltNames:
                    items:
                      properties:
                        hostname:
                          maxLength: 253
                          minLength: 1
                          pattern: ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        type: {enum: [Hostname, URI], type: string}
                        uri: {maxLength: 253, minLength: 1, pattern: '^(([^:/?#]+):)(//([^/?#]*))([^?#]*)(\?([^#]*))?(#(.*))?', type: string}
                      required: [type]
                      type: object
                      x-kubernetes-validations:
                      - message: SubjectAltName element must contain Hostname, if Type is set to Hostname
                        rule: '!(self.type == "Hostname" && (!has(self.hostname) || self.hostname == ""))'
                      - message: SubjectAltName element must not contain Hostname, if Type is not set to Hostname
                        rule: '!(self.type != "Hostname" && has(self.hostname) && self.hostname != "")'
                      - message: SubjectAltName element must contain URI, if Type is set to URI
                        rule: '!(self.type == "URI" && (!has(self.uri) || self.uri == ""))'
                      - message: SubjectAltName element must not contain URI, if Type is not set to URI
                        rule: '!(self.type != "URI" && has(self.uri) && self.uri != "")'
                    maxItems: 5
                    type: array
                    x-kubernetes-list-type: atomic
                  wellKnownCACertificates:
                    maxLength: 253
                    minLength: 1
                    pattern: ^(System|([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]))$
                    type: string
                required: [hostname]
                type: object
                x-kubernetes-validations:
                - message: must not contain both CACertificateRefs and WellKnownCACertificates
                  rule: '!(has(self.caCertificateRefs) && size(self.caCertificateRefs) > 0 && has(self.wellKnownCACertificates) && self.wellKnownCACertificates != "")'
                - message: must specify either CACertificateRefs or WellKnownCACertificates
                  rule: (has(self.caCertificateRefs) && size(self.caCertificateRefs) > 0 || has(self.wellKnownCACertificates) && self.wellKnownCACertificates != "")
            required: [targetRefs, validation]
            type: object
          status:
            properties:
              ancestors:
                items:
                  properties:
                    ancestorRef:
                      properties:
                        group:
                          default: gateway.networking.k8s.io
                          maxLength: 253
                          pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        kind: {default: Gateway, maxLength: 63, minLength: 1, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$', type: string}
                        name: {maxLength: 253, minLength: 1, type: string}
                        namespace: {maxLength: 63, minLength: 1, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', type: string}
                        port: {format: int32, maximum: 65535, minimum: 1, type: integer}
                        sectionName:
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                      required: [name]
                      type: object
                    conditions:
                      items:
                        properties:
                          lastTransitionTime: {format: date-time, type: string}
                          message: {maxLength: 32768, type: string}
                          observedGeneration: {format: int64, minimum: 0, type: integer}
                          reason: {maxLength: 1024, minLength: 1, pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$', type: string}
                          status: {enum: ['True', 'False', Unknown], type: string}
                          type:
                            maxLength: 316
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                            type: string
                        required: [lastTransitionTime, message, reason, status, type]
                        type: object
                      maxItems: 8
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys: [type]
                      x-kubernetes-list-type: map
                    controllerName:
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$
                      type: string
                  required: [ancestorRef, conditions, controllerName]
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
            required: [ancestors]
            type: object
        required: [spec]
        type: object
    served: true
    storage: true
    subresources: {status: {}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata:
  name: traefik
spec:
  controllerName: traefik.io/gateway-controller
{{- $balanced := .Inventory.LoadBalancer.Addresses}}
{{- if $balanced}}
---
apiVersion: v1
kind: Service
metadata:
  namespace: kube-system
  name: traefik
  labels:
    k8s-app: traefik
spec:
  type: LoadBalancer
  ipFamilyPolicy: PreferDualStack
  # Traefik sees the addresses of clients.
  externalTrafficPolicy: Local
  allocateLoadBalancerNodePorts: false
  selector:
    k8s-app: traefik
  ports:
  - name: web
    port: 80
    targetPort: web
    protocol: TCP
  - name: websecure
    port: 443
    targetPort: websecure
    protocol: TCP
{{- end}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  namespace: kube-system
  name: traefik
  labels:
    k8s-app: traefik
spec:
  selector:
    matchLabels:
      k8s-app: traefik
  # No second pod can use the ports of a node, so the old one ends first.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
        prometheus.io/port: "8080"
        prometheus.io/scrape: "true"
      labels:
        k8s-app: traefik
    spec:
      serviceAccountName: traefik
      priorityClassName: system-cluster-critical
      # 5 seconds for load balancers to notice, and 30 for requests.
      terminationGracePeriodSeconds: 40
      nodeSelector:
        kubernetes.io/os: linux
{{- range $key, $value := .Labels "nodeSelector"}}
        {{quote $key}}: {{quote $value}}
{{- end}}
{{- if .Options "nodeSelector"}}
      # On nodes that were chosen, whatever their taints are.
      tolerations:
      - operator: Exists
{{- end}}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: traefik
        image: {{.Image "traefik" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - --global.checkNewVersion=false
        - --entryPoints.web.address=:80
        - --entryPoints.web.transport.lifeCycle.requestAcceptGraceTimeout=5s
        - --entryPoints.web.transport.lifeCycle.graceTimeOut=30s
        # For a whole request, with an upload.
        - --entryPoints.web.transport.respondingTimeouts.readTimeout=1h
{{- if eq (.Option "httpsOnly") "true"}}
        - --entryPoints.web.http.redirections.entryPoint.to=websecure
{{- end}}
        - --entryPoints.websecure.address=:443
        - --entryPoints.websecure.http.tls=true
        - --entryPoints.websecure.transport.lifeCycle.requestAcceptGraceTimeout=5s
        - --entryPoints.websecure.transport.lifeCycle.graceTimeOut=30s
        - --entryPoints.websecure.transport.respondingTimeouts.readTimeout=1h
        - --entryPoints.traefik.address=:8080
        - --ping=true
        - --metrics.prometheus=true
        # How long it may send requests to a pod that has ended, in a rolling update.
        - --providers.providersThrottleDuration=100ms
        - --providers.kubernetesIngress=true
{{- if eq (.Option "default") "false"}}
        # Otherwise it also serves Ingresses without a class.
        - --providers.kubernetesIngress.ingressClass=traefik
{{- end}}
        - --providers.kubernetesIngress.strictPrefixMatching=true
        # Without endpoints the answer is 503 instead of 404.
        - --providers.kubernetesIngress.allowEmptyServices=true
        - --providers.kubernetesGateway=true
{{- if $balanced}}
        - --providers.kubernetesIngress.ingressEndpoint.publishedService=kube-system/traefik
        - --providers.kubernetesGateway.statusAddress.service.namespace=kube-system
        - --providers.kubernetesGateway.statusAddress.service.name=traefik
{{- end}}
        ports:
        - name: web
          containerPort: 80
          hostPort: 80
          protocol: TCP
        - name: websecure
          containerPort: 443
          hostPort: 443
          protocol: TCP
        - name: traefik
          containerPort: 8080
          protocol: TCP
        resources:
          requests:
            cpu: 50m
            memory: {{.PerHundred 80}}Mi
          limits:
            memory: {{.PerHundred 500}}Mi
        # Routes follow about a second after the first answer.
        readinessProbe:
          httpGet:
            path: /ping
            port: traefik
          initialDelaySeconds: 2
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 3
        livenessProbe:
          httpGet:
            path: /ping
            port: traefik
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 5
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
