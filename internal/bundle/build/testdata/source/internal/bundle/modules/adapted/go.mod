module example.org/adapted

go 1.26.0

require example.org/upstream v1.0.0

